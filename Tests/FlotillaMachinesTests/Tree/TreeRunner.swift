import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Drives a tree as the only member of a cluster would. All commands, queries and replies are encoded and decoded on
/// the way.
final class TreeRunner {
    var tree: Tree
    var term: Term = 1
    var session: SessionID?
    var time = LeaderTime(nanosecondsSince1970: 0)
    private(set) var isTimerSet = false
    /// Whether to discard the commands that the tree appends through effects, as if the leader had failed.
    var dropsAppends = false

    private let settings: Tree.Settings

    init(_ settings: Tree.Settings = Tree.Settings(), version: MachineVersion = 0) {
        self.settings = settings
        tree = Tree(settings: settings)
        if version > 0 { upgrade() }
    }

    func upgrade() {
        var effects = Effects()
        tree.handle(.versionChanged(from: 0, to: 1), at: context, effects: &effects)
    }

    func change(_ limits: Tree.LimitChanges) throws {
        let command = Tree.Command.changeLimits(limits)
        try MachineHost(tree).check(encoded(command), at: tree.version, isBelowLevel4: false, keepingFor: nil)
        var effects = Effects()
        #expect(tree.apply(command, at: context, effects: &effects).outcome == .done)
    }

    var context: ApplyContext {
        ApplyContext(index: 1, term: term, time: time, machineVersion: tree.version, session: session)
    }

    @discardableResult func send(_ command: Tree.Command) throws -> Tree.Outcome {
        var effects = Effects()
        let reply = tree.apply(try Tree.Command(wholePiece: encoded(command)), at: context, effects: &effects)
        try carryOut(effects)
        return try Tree.Reply(wholePiece: encoded(reply)).outcome
    }

    func ask(_ query: Tree.Query) throws -> Tree.Reply {
        let context = QueryContext(index: 1, term: term, machineVersion: 0)
        var bytes = ByteBuffer()
        _ = try tree.answerQuery(encoded(query), at: context, into: &bytes)
        let reply = try Tree.Reply(wholePiece: bytes)
        // Check that the zero-copy encoder and `LazyReply` produce the same reply as the ordinary `answer`.
        let isSame = try reply == tree.answer(query, at: context) && reply == Tree.LazyReply(bytes).whole()
        #expect(isSame)
        return reply
    }

    private func carryOut(_ effects: Effects) throws {
        for effect in effects.list {
            if case .timer = effect { isTimerSet = true }
            if case .append(let bytes, _) = effect, !dropsAppends { try send(Tree.Command(wholePiece: bytes)) }
        }
    }

    func pass(seconds: Int) throws {
        for _ in 0..<seconds {
            time = time.advanced(by: .seconds(1))
            var effects = Effects()
            if isTimerSet { tree.handle(.timeout("leases"), at: context, effects: &effects) }
            isTimerSet = false
            tree.tick(at: time, effects: &effects)
            try carryOut(effects)
        }
    }

    /// Replaces the tree with a copy restored from its snapshot, and checks that the copy has the same snapshot and
    /// sizes.
    func restart() throws {
        let all = try pieces(of: tree.snapshot())
        let sizes = [tree.usedBytes, tree.estimatedMemoryBytes]
        tree = Tree(settings: settings)
        for piece in all { try tree.restore(piece) }
        try tree.finishRestore()
        #expect(try pieces(of: tree.snapshot()) == all)
        #expect([tree.usedBytes, tree.estimatedMemoryBytes] == sizes)
    }

    @discardableResult func put(
        _ key: String, _ value: String = "", _ lifetime: Tree.Lifetime? = .forever
    ) throws -> Tree.Outcome {
        try send(.perform(.put(key, value, lifetime)))
    }

    @discardableResult func run(
        if conditions: [Tree.Condition] = [], _ operations: Tree.Operation...
    ) throws -> Tree.Outcome {
        try send(.perform(.transaction(Tree.Transaction(if: conditions, then: operations))))
    }

    func pages(_ read: Tree.Read) throws -> [Tree.Page] {
        let page = try #require(try ask(.page(read)).outcome.page)
        guard let next = page.next else { return [page] }
        var rest = read
        rest.range.start = next
        return try [page] + pages(rest)
    }

    func items(_ read: Tree.Read = Tree.Read(.all)) throws -> [Tree.Item] { try pages(read).flatMap(\.items) }

    func keys(_ read: Tree.Read = Tree.Read(.all)) throws -> [String] { try items(read).map(\.path.description) }

    func changes(from revision: Int64, in range: Tree.KeyRange = .all, limit: Int = 0) throws -> [Tree.Change] {
        var (position, changes) = (Tree.Position(revision: revision), [Tree.Change]())
        while position.revision <= tree.revision {
            let outcome = try ask(.changes(Tree.ChangeRequest(from: position, in: [range], limit: limit))).outcome
            let page = try #require(outcome.changePage)
            changes += page.changes
            position = page.next
        }
        return changes
    }
}

extension Tree.KeyRange {
    static let all = Self(prefix: [])
    static func key(_ text: String) -> Self { Self(Tree.Key(text)) }
}

extension Tree.Operation {
    static func put(_ key: String, _ value: String, _ lifetime: Tree.Lifetime? = .forever) -> Self {
        .put(Tree.Put(Tree.Key(key), ByteBuffer(string: value), lifetime: lifetime))
    }
    static func remove(_ range: Tree.KeyRange) -> Self { .delete(Tree.Delete(range)) }
}

extension Tree.Outcome {
    var reason: Tree.Refusal.Reason? { if case .refused(let refusal) = self { refusal.reason } else { nil } }
    var page: Tree.Page? { if case .page(let page) = self { page } else { nil } }
    var changePage: Tree.ChangePage? { if case .changes(let page) = self { page } else { nil } }
    var parts: [Self]? { if case .transaction(true, let parts) = self { parts } else { nil } }
}
