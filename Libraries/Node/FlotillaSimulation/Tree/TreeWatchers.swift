import FlotillaMachines
import FlotillaWire
import NIOCore

/// The watches of one simulated client, run by the SDK's real `ChangeDispatcher`. Each watch maintains a copy of its
/// keys, and checks that every change follows from that copy.
final class TreeWatchers {
    private struct Watch {
        let range: Tree.KeyRange
        var table: [Tree.Key: Tree.Item]
        /// The lowest position that the watch's next change may have.
        var floor: Tree.Position
        var isWaiting = false
    }

    private let caller: TreeCaller
    private var dispatcher: ChangeDispatcher
    private var pace = WatchPace()
    private var watches: [Int: Watch] = [:]
    private var wanted = 0
    /// The number of replies to the change query that all of this client's watches share.
    private(set) var answers = 0

    init(_ caller: TreeCaller) {
        self.caller = caller
        dispatcher = ChangeDispatcher(
            after: 1, bufferLimit: caller.random.pick([0, 2_000, 1 << 20]), pageLimit: caller.random.pick([0, 1, 3]))
        poll()
    }

    /// Returns whether every watch's copy of its keys equals the matching subset of `items`.
    func allShow(_ items: [Tree.Item]) -> Bool {
        watches.count == wanted
            && watches.values.allSatisfy { watch in
                watch.table.values.sorted { $0.key < $1.key } == items.filter { watch.range.contains($0.key) }
            }
    }

    func watch(_ range: Tree.KeyRange) {
        wanted += 1
        list(range)
    }

    private func list(_ range: Tree.KeyRange) {
        caller.ask(.page(Tree.Read(range))) { [self] reply, _ in
            guard let reply, let items = reply.items else { return list(range) }
            let start = Tree.Position(revision: reply.revision + 1)
            let number = dispatcher.add([range], from: start, wantsProgress: caller.random.chance(perMille: 500))
            watches[number] = Watch(range: range, table: Dictionary(items.map { ($0.key, $0) }) { $1 }, floor: start)
            read(number)
        }
    }

    private func poll() {
        let step = pace.step
        let pause = Int(step.pause / .milliseconds(1))
        guard let request = dispatcher.request(mayWait: true) else { return caller.later(milliseconds: 20...20, poll) }
        caller.later(milliseconds: pause...pause) { [self] in
            caller.ask(.changes(request), step.consistency, after: step.after) { [self] reply, index in
                defer { poll() }
                guard let reply else { return pace.failed() }
                answers += 1
                let result = dispatcher.receive(reply)
                pace.answered(
                    at: index, hasNews: result.hasNews, hasMore: result.hasMore, now: .nanoseconds(caller.now))
                for number in result.woken where watches[number]?.isWaiting == true { read(number) }
            }
        }
    }

    private func read(_ number: Int) {
        watches[number]?.isWaiting = false
        let isSlow = caller.isWriting && caller.random.chance(perMille: 20)
        caller.later(milliseconds: 0...(isSlow ? 9_000 : 5)) { [self] in
            switch dispatcher.next(for: number) {
            case .wait: watches[number]?.isWaiting = true
            case .page(let page): applyChanges(page, for: number)
            case .fetch(let request):
                caller.ask(.changes(request)) { [self] reply, _ in
                    guard let reply else { return read(number) }
                    guard case .changes(let page) = reply.outcome else { return listAgain(number) }
                    dispatcher.move(number, to: page.next)
                    applyChanges(page, for: number)
                }
            }
        }
    }

    private func listAgain(_ number: Int) {
        caller.world.report.count("compacted watches")
        dispatcher.remove(number)
        if let watch = watches.removeValue(forKey: number) { list(watch.range) }
    }

    private func applyChanges(_ page: Tree.ChangePage, for number: Int) {
        guard var watch = watches[number], !page.changes.contains(where: \.lacksOld) else { return listAgain(number) }
        for change in page.changes {
            guard change.position >= watch.floor, watch.range.contains(change.key),
                change.old == watch.table[change.key]
            else {
                return caller.world.fail(
                    .watch, "the change of \(change.path) at \(change.position) does not follow \(watch.floor)")
            }
            if change.revision > watch.floor.revision || watch.floor.place == 0,
                let fault = TreeWriter.fault(in: watch.table.values)
            {
                return caller.world.fail(.serializable, "before revision \(change.revision), \(fault)")
            }
            watch.table[change.key] = change.new
            watch.floor = change.position.next
            caller.world.report.count("watched changes")
        }
        watch.floor = max(watch.floor, Tree.Position(revision: page.wholeRevision + 1))
        watches[number] = watch
        read(number)
    }
}
