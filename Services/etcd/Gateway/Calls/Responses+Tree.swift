import EtcdMessages
import Flotilla
import Foundation
import NIOCore
import SwiftProtobuf

// Translates the tree's outcomes into etcd's responses.

extension Pair {
    init(_ item: Tree.Item) {
        self.init()
        key = Data(item.key.bytes)
        value = item.value.withUnsafeReadableBytes { Data($0) }
        (version, createRevision, modRevision) = (item.version, item.createRevision, item.revision)
        if case .lease(let held) = item.lifetime { lease = held.id }
    }
}

extension PutResponse {
    init(_ outcome: Tree.Outcome, header: ResponseHeader) throws {
        guard case .stored(let previous) = outcome else { throw Tree.Outcome.unexpected }
        self.init()
        self.header = header
        if let previous { prevKv = Pair(previous) }
    }
}

extension DeleteRangeResponse {
    init(_ outcome: Tree.Outcome, header: ResponseHeader) throws {
        guard case .deleted(let count, let previous) = outcome else { throw Tree.Outcome.unexpected }
        self.init()
        (self.header, deleted, prevKvs) = (header, Int64(count), previous.map { Pair($0) })
    }
}

extension TxnResponse {
    /// - Parameter header: it has the revision after the transaction.
    init(_ outcome: Tree.Outcome, header: ResponseHeader) throws {
        var revision = header.revision - (outcome.hasWritten ? 1 : 0)
        try self.init(outcome, at: &revision, making: header.revision)
        self.header = header
    }

    /// Each answer has the old revision until something is written.
    private init(_ outcome: Tree.Outcome, at revision: inout Int64, making made: Int64) throws {
        guard case .transaction(let succeeded, let outcomes) = outcome else { throw Tree.Outcome.unexpected }
        self.init()
        (header, self.succeeded) = (ResponseHeader(), succeeded)
        var rest = outcomes[...]
        while let next = rest.popFirst() {
            var answer = ResponseOp()
            defer { responses.append(answer) }
            if case .transaction = next {
                answer.responseTxn = try Self(next, at: &revision, making: made)
                continue
            }
            if next.hasWritten { revision = made }
            let header = ResponseHeader.with { $0.revision = revision }
            switch next {
            case .page(let counted):
                guard case .page(let page)? = rest.popFirst() else { throw Tree.Outcome.unexpected }
                answer.responseRange = .with {
                    ($0.header, $0.count, $0.more) = (header, Int64(counted.count), page.isCut)
                    $0.kvs = page.items.map { Pair($0) }
                }
            case .stored: answer.responsePut = try PutResponse(next, header: header)
            default: answer.responseDeleteRange = try DeleteRangeResponse(next, header: header)
            }
        }
    }
}

extension Tree.Outcome {
    fileprivate var hasWritten: Bool {
        switch self {
        case .stored: true
        case .deleted(let count, _): count > 0
        case .transaction(_, let outcomes): outcomes.contains { $0.hasWritten }
        default: false
        }
    }
}
