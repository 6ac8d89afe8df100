import Flotilla
import NIOCore
import NIOEmbedded
import Synchronization
import Testing

@testable import FlotillaClient
@testable import FlotillaEtcd

struct CommandWindowTests {
    private final class Command: WaitingCommand {
        let byteCount: Int
        let returnsValues: Bool
        let isCancelled: Bool
        let complete = Mutex<StoreRequest.Complete?>(nil)
        let error = Mutex<(any Error)?>(nil)

        init(in window: CommandWindow<Command>, bytes: Int = 1, returnsValues: Bool = false, isCancelled: Bool = false)
        {
            (byteCount, self.returnsValues, self.isCancelled) = (bytes, returnsValues, isCancelled)
            window.add(self) { if case .failure(let error) = $0 { self.error.withLock { $0 = error } } }
        }

        var isOpen: Bool { complete.withLock { $0 != nil } }
        func send(_ complete: @escaping StoreRequest.Complete) { self.complete.withLock { $0 = complete } }
        func end() { complete.withLock { $0.take() }?(.failure(FlotillaError(.refused, "no"))) }
        func succeed() {
            let result = RawResult(reply: ByteBuffer(), index: 1, term: 1, server: ServerUID(high: 1, low: 1))
            complete.withLock { $0.take() }?(.success(result))
        }
    }

    @Test(arguments: [(1, 1_024), (8 << 10, 512), (200_000, 41), (1 << 20, 16)])
    func `commands wait in order while the command window is full`(bytes: Int, fitting: Int) {
        let window = CommandWindow<Command>(on: EmbeddedEventLoop()) { false }
        // Let the window learn that the store is fast.
        for command in (0..<4 * fitting).map({ _ in Command(in: window, bytes: bytes) }) { command.succeed() }
        let commands = (0..<fitting + 2).map { _ in Command(in: window, bytes: bytes) }
        #expect(commands.suffix(3).map(\.isOpen) == [true, false, false])
        commands[0].end()
        #expect(commands.suffix(3).map(\.isOpen) == [true, true, false])
    }

    @Test(arguments: [(1, 128), (9, 128), (18, 500), (100, 1_024)])
    func `beside another store, the window follows the latency of a command`(milliseconds: Int64, fitting: Int) {
        let loop = EmbeddedEventLoop()
        let window = CommandWindow<Command>(on: loop) { true }
        let (first, refused) = (Command(in: window), Command(in: window))
        refused.end()
        loop.advanceTime(by: .milliseconds(milliseconds))
        first.succeed()
        #expect((0..<2_000).map { _ in Command(in: window) }.count(where: \.isOpen) == fitting)
    }

    @Test func `a full narrow window adapts to a change of latency within two seconds`() {
        let loop = EmbeddedEventLoop()
        let window = CommandWindow<Command>(on: loop) { true }
        var commands: [Command] = []
        func inFlight(after rounds: Int, ofMilliseconds milliseconds: Int64) -> Int {
            for _ in 0..<rounds {
                commands += (commands.count..<1_000).map { _ in Command(in: window) }
                let open = Set(commands.filter(\.isOpen).map(ObjectIdentifier.init))
                loop.advanceTime(by: .milliseconds(milliseconds))
                for command in commands where open.contains(ObjectIdentifier(command)) { command.succeed() }
                commands.removeAll { open.contains(ObjectIdentifier($0)) }
            }
            return commands.count(where: \.isOpen)
        }
        #expect(inFlight(after: 2, ofMilliseconds: 1) == 128)
        #expect(inFlight(after: 115, ofMilliseconds: 18) == 500)
        #expect(inFlight(after: 2, ofMilliseconds: 1) == 128)
    }

    @Test(arguments: [(100_000, false, 6, 15), (1, true, 32, 50)])
    func `a burst starts small, and then keeps half a second of work in flight`(
        bytes: Int, returnsValues: Bool, first: Int, later: Int
    ) {
        let loop = EmbeddedEventLoop()
        let window = CommandWindow<Command>(on: loop) { false }
        func burst() -> [Command] {
            (0..<200).map { _ in Command(in: window, bytes: bytes, returnsValues: returnsValues) }
        }
        let commands = burst()
        #expect(commands.count(where: \.isOpen) == first)
        for (number, command) in commands.enumerated() {
            if number == 120 { #expect(abs(commands.count(where: \.isOpen) - later) <= 1) }
            loop.advanceTime(by: .microseconds(500_000 / Int64(later)))
            command.succeed()
        }
        loop.advanceTime(by: .seconds(2))
        #expect(burst().count(where: \.isOpen) == first)
    }

    @Test func `a waiting command that is cancelled or times out fails without being sent`() {
        let loop = EmbeddedEventLoop()
        let window = CommandWindow<Command>(on: loop) { false }
        let open = (0..<1_024).map { _ in Command(in: window) }
        let late = Command(in: window)
        loop.advanceTime(by: RequestLimits.time + .seconds(1))
        let (cancelled, next) = (Command(in: window, isCancelled: true), Command(in: window))
        open[0].end()
        #expect([late, cancelled, next].map(\.isOpen) == [false, false, true])
        let errors = [late, cancelled].map { $0.error.withLock { $0 } }
        #expect((errors[0] as? FlotillaError)?.code == .timeout)
        #expect(errors[1] is CancellationError)
    }
}
