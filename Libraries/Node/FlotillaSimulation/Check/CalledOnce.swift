import FlotillaKernel
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Checks that a member calls an effect handler at most once for each command, even across restarts.
struct CalledOnce {
    private struct Key: Hashable {
        var server: ServerUID
        var element: UInt64
    }

    private var lives: [Key: Int] = [:]

    /// Returns whether the member has called any effect handler.
    func hasCalled(_ server: ServerUID) -> Bool { lives.keys.contains { $0.server == server } }

    /// Records a call of an effect handler, and checks that the member has not called a handler for the same command
    /// before.
    ///
    /// - Returns: A description of the violation, or `nil` if there is none.
    mutating func note(_ call: HandlerCall, of process: NodeProcess) -> String? {
        let servers = process.kernel?.hostedServers ?? []
        guard let server = servers.first(where: { $0.creation.id == call.server }),
            let element: UInt64 = call.argument.getInteger(at: call.argument.readerIndex, endianness: .little)
        else { return nil }
        let before = lives.updateValue(process.life, forKey: Key(server: server.uid, element: element))
        guard let before else { return nil }
        let when = before == process.life ? "twice" : "again after a restart"
        return "\(call.server) has a handler called \(when) for command \(element)"
    }
}
