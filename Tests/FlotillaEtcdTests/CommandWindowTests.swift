import Flotilla
import NIOCore
import NIOEmbedded
import Synchronization
import Testing

@testable import FlotillaEtcd

struct CommandWindowTests {
    private final class Command: WaitingCommand {
        let byteCount: Int
        let isCancelled: Bool
        let complete = Mutex<StoreRequest.Complete?>(nil)
        let error = Mutex<(any Error)?>(nil)

        init(in window: CommandWindow<Command>, bytes: Int = 1, isCancelled: Bool = false) {
            (byteCount, self.isCancelled) = (bytes, isCancelled)
            window.add(self) { if case .failure(let error) = $0 { self.error.withLock { $0 = error } } }
        }

        var isOpen: Bool { complete.withLock { $0 != nil } }
        func send(_ complete: @escaping StoreRequest.Complete) { self.complete.withLock { $0 = complete } }
        func end() { complete.withLock { $0.take() }?(.failure(FlotillaError(.refused, "no"))) }
    }

    @Test(arguments: [(1, 1_024), (4_096, 512), (1 << 20, 256)])
    func `commands wait in order while the command window is full`(bytes: Int, fitting: Int) {
        let window = CommandWindow<Command>(on: EmbeddedEventLoop())
        let commands = (0..<fitting + 2).map { _ in Command(in: window, bytes: bytes) }
        #expect(commands.suffix(3).map(\.isOpen) == [true, false, false])
        commands[0].end()
        #expect(commands.suffix(3).map(\.isOpen) == [true, true, false])
    }

    @Test func `a waiting command that is cancelled or times out fails without being sent`() {
        let loop = EmbeddedEventLoop()
        let window = CommandWindow<Command>(on: loop)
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
