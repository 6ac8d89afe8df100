import EtcdMessages
import Flotilla
import Foundation
import NIOCore
import SwiftProtobuf
import Synchronization

/// Serves all watches of one etcd Watch stream in a single task. While the client is not reading, the task waits in
/// `send`, and the watches hold only their positions in the history instead of buffering events.
final class WatchStream {
    private final class Watch {
        let cursor: FeedSubscription
        let range: Tree.KeyRange
        let byteCount: Int
        let wantsNotices: Bool
        var events: WatchMessageBuilder
        var hadEvents = false

        init(
            _ cursor: FeedSubscription, of range: Tree.KeyRange, _ events: WatchMessageBuilder,
            _ request: WatchCreateRequest
        ) {
            (self.cursor, self.range, self.events, wantsNotices) = (cursor, range, events, request.progressNotify)
            byteCount = 1_024 + 2 * (request.key.count + request.rangeEnd.count)
        }
    }

    /// The flags that other threads set to give the stream's task work.
    private final class News: Sendable {
        /// The IDs of the watches that may have changes.
        let ready = Mutex<Set<Int64>>([])
        let areNoticesDue = Atomic(false)
    }

    /// The watch ID of responses that do not refer to a specific watch.
    private static let noID: Int64 = -1
    private static let batchBytes = 256 << 10

    private let call: Call
    private let requests: RequestStream
    private let send: Method.Send
    private let news = News()
    private var watches: [Int64: Watch] = [:]
    private var nextID: Int64 = 0
    /// The lowest revision that may be reported in response to the pending progress request, or `nil` if no such
    /// request is pending.
    private var wantedProgress: Int64?
    /// The watch that wakes the task at every new revision while a progress request is pending.
    private weak var lookout: Watch?
    private var noticeTimer: Scheduled<Void>?
    private var unsent: [Encoded] = []
    private var unsentBytes = 0

    init(of call: Call, requests: RequestStream, send: @escaping Method.Send) {
        (self.call, self.requests, self.send) = (call, requests, send)
    }

    private var meter: StoreMeter { call.caller.tenant.meter }

    /// Serves the stream until the task is cancelled. After the client has finished sending requests, the stream ends
    /// with its last watch.
    func run() async throws {
        defer { meter.watches.subtract(watches.count, ordering: .relaxed) }
        defer { noticeTimer?.cancel() }
        while await requests.signal.wait() {
            let (batch, isLast) = requests.popBatch()
            try await handle(batch.map { try WatchRequest(request: $0) })
            for id in news.ready.withLock({ exchange(&$0, with: []) }) {
                try await advance(id)
                if unsentBytes >= Self.batchBytes { try await flush() }
            }
            try answerProgressRequest()
            if news.areNoticesDue.exchange(false, ordering: .relaxed) { try sendNotices() }
            try await flush()
            if isLast, watches.isEmpty, wantedProgress == nil { return }
        }
        throw CancellationError()
    }

    // MARK: Requests

    private func handle(_ batch: [WatchRequest]) async throws {
        guard !batch.isEmpty else { return }
        // Ask the leader for the current revision, because other gateways also write to the store.
        let origin = WatchOrigin(of: call.link.tree, at: try await ask(.revision))
        for request in batch {
            switch request.request {
            case .createRequest(let create)?: try start(create, at: origin)
            case .cancelRequest(let cancel)?:
                if end(cancel.watchID) { try answer(cancel.watchID, at: origin.revision) { $0.canceled = true } }
            case .progressRequest?: wantedProgress = wantedProgress ?? origin.revision
            // Ignore an unknown request type, which a newer client may send while expecting its watches to continue.
            case nil: break
            }
        }
    }

    private func start(_ request: WatchCreateRequest, at origin: WatchOrigin) throws {
        let range = try Tree.KeyRange(key: request.key.isEmpty ? Data([0]) : request.key, end: request.rangeEnd)
        if let reason = refusal(of: request, in: range) {
            return try answer(Self.noID, at: origin.revision) {
                ($0.created, $0.canceled, $0.cancelReason) = (true, true, reason)
            }
        }
        let id = request.watchID == 0 ? allocateID() : request.watchID
        try answer(id, at: origin.revision) { $0.created = true }
        let first =
            request.startRevision == 0 ? origin.revision + 1 : min(request.startRevision, 2 * Tree.Limits.revision)
        guard first >= origin.compactedRevision else {
            return try reportCompaction(to: id, at: origin.compactedRevision)
        }
        let wake = waker(of: id)
        let watch = Watch(
            FeedSubscription(origin, [range], from: Tree.Position(revision: first), wake: wake), of: range,
            WatchMessageBuilder(id: id, request, compactedRevision: origin.compactedRevision), request)
        try call.memory.add(watch.byteCount)
        watches[id] = watch
        meter.watches.add(1, ordering: .relaxed)
        if watch.wantsNotices { planNotices() }
        wake()
    }

    private func refusal(of request: WatchCreateRequest, in range: Tree.KeyRange) -> String? {
        if !range.contains(range.start) { return "mvcc: watcher range is empty" }
        if request.watchID != 0, watches[request.watchID] != nil {
            return "mvcc: duplicate watch ID provided on the WatchStream"
        }
        if request.startRevision < 0 { return "start_revision: it must not be negative" }
        for case .UNRECOGNIZED(let number) in request.filters {
            return EtcdError.unknown(number, for: "filters").message
        }
        return nil
    }

    private func allocateID() -> Int64 {
        while watches[nextID] != nil { nextID += 1 }
        defer { nextID += 1 }
        return nextID
    }

    /// Removes a watch, and releases its memory.
    ///
    /// - Returns: Whether the watch existed.
    private func end(_ id: Int64) -> Bool {
        guard let watch = watches.removeValue(forKey: id) else { return false }
        call.memory.remove(watch.byteCount + watch.events.waitingBytes)
        meter.watches.subtract(1, ordering: .relaxed)
        return true
    }

    // MARK: Events

    private func waker(of id: Int64) -> @Sendable () -> Void {
        { [news, signal = requests.signal] in
            if news.ready.withLock({ $0.insert(id).inserted && $0.count == 1 }) { signal.raise() }
        }
    }

    /// Delivers the next page of changes for one watch, or the rest of a large revision. The limit keeps one watch from
    /// starving the stream's other watches.
    private func advance(_ id: Int64) async throws {
        guard let watch = watches[id] else { return }
        try await call.caller.backlog.waitForCapacity()
        do {
            var page: Tree.ChangePage
            switch try watch.cursor.next() {
            case .wait: return
            case .page(let buffered): page = buffered
            case .fetch(let request):
                let reply = try await ask(.changes(request))
                // Other streams may have filled the connection's backlog during the fetch. In that case, drop the
                // reply, and fetch again when the backlog has capacity.
                guard call.caller.backlog.hasCapacity else { return waker(of: id)() }
                page = try watch.cursor.move(past: reply)
            }
            try deliver(page, to: watch)
            if watch.events.waitingBytes > Self.batchBytes {
                try await call.link.longRevisions.withPermit {
                    let revision = page.next.revision
                    while page.wholeRevision < revision, call.caller.backlog.hasCapacity {
                        let request = Tree.ChangeRequest(from: page.next, in: [watch.range])
                        page = try watch.cursor.move(past: await ask(.changes(request)))
                        try deliver(page, to: watch)
                    }
                    try await flush()
                }
            }
            if try watch.cursor.progress() == nil { waker(of: id)() }
        } catch let refusal as Tree.Refusal where refusal.reason == .compacted {
            if end(id) { try reportCompaction(to: id, at: await ask(.revision).compactedRevision) }
        }
    }

    private func deliver(_ page: Tree.ChangePage, to watch: Watch) throws {
        let before = watch.events.waitingBytes
        for message in try watch.events.add(page, cache: call.link.events, header: call.link.header) {
            enqueue(message)
            watch.hadEvents = true
        }
        try call.memory.add(watch.events.waitingBytes - before)
    }

    private nonisolated(nonsending) func ask(_ query: Tree.Query) async throws -> Tree.Reply {
        try await persistently { [link = call.link] in try await link.ask(query).answer }
    }

    private func reportCompaction(to id: Int64, at revision: Int64) throws {
        meter.compactedWatches.add(1, ordering: .relaxed)
        try answer(id, at: 0) { ($0.canceled, $0.compactRevision) = (true, revision) }
    }

    // MARK: Progress

    /// Responds to the pending progress request once all watches of the stream have reached exactly the same revision.
    /// Clients resume all their watches after the reported revision, so no watch may be before or beyond it.
    private func answerProgressRequest() throws {
        guard let wanted = wantedProgress else { return }
        lookout = lookout ?? watches.values.first
        lookout?.cursor.setHurries(true)
        guard let revision = watches.isEmpty ? wanted : try lookout?.cursor.progress(), revision >= wanted,
            try watches.values.allSatisfy({ try $0.cursor.progress() == revision })
        else { return }
        lookout?.cursor.setHurries(false)
        wantedProgress = nil
        try answer(Self.noID, at: revision)
    }

    private func planNotices() {
        guard noticeTimer == nil else { return }
        let interval = call.caller.tenant.settings.progressInterval * Double.random(in: 1...1.1)
        noticeTimer = call.link.tree.client.eventLoop.scheduleTask(in: interval.timeAmount) { [news, requests] in
            news.areNoticesDue.store(true, ordering: .relaxed)
            requests.signal.raise()
        }
    }

    private func sendNotices() throws {
        noticeTimer = nil
        for (id, watch) in watches where watch.wantsNotices {
            if !watch.hadEvents, let revision = try watch.cursor.progress() { try answer(id, at: revision) }
            watch.hadEvents = false
            planNotices()
        }
    }

    // MARK: Sending

    private func answer(_ id: Int64, at revision: Int64, _ fill: (inout WatchResponse) -> Void = { _ in }) throws {
        var response = WatchResponse()
        (response.header, response.watchID) = (call.link.header(at: revision), id)
        fill(&response)
        enqueue(try response.encoded())
    }

    private func enqueue(_ message: Encoded) {
        unsent.append(message)
        unsentBytes += message.count
    }

    private nonisolated(nonsending) func flush() async throws {
        guard !unsent.isEmpty else { return }
        unsentBytes = 0
        try await send(exchange(&unsent, with: []))
    }
}
