import FlotillaWire
import NIOCore
import NIOPosix
import Synchronization

/// A frame that a test node has received from a client.
package enum Received: Sendable {
    case hello
    /// A batch of commands. Each item's body still includes its `CommandPrefix`.
    case commands(target: ServerUID, items: [Item])
    case queries(target: ServerUID, consistency: QueryConsistency, items: [Item])
    case request(ClientRequest)

    /// A command or a query.
    package struct Item: Sendable, Equatable {
        package var correlation: UInt64
        package var body: ByteBuffer

        /// The encoded command without its `CommandPrefix`.
        package var payload: ByteBuffer {
            var payload = body
            payload.moveReaderIndex(forwardBy: body.withUnsafeReadableBytes { CommandPrefix.length(in: $0) } ?? 0)
            return payload
        }

        /// The command's session ID and serial number, or `nil` if the command has no session.
        package var session: CommandPrefix.Session? { CommandPrefix.session(in: body) }
    }

    /// The commands in this frame, or an empty array for any other kind of frame.
    package var commands: [Item] {
        if case .commands(_, let items) = self { items } else { [] }
    }
}

/// An action that a test node performs in response to a received frame.
package enum Reaction: Sendable {
    /// Sends the given bytes unchanged.
    case bytes(ByteBuffer)
    /// Sends a response to the received request.
    case respond(ClientResponse)
    /// Holds back a response to the received request until the test calls `TestNode.release()`.
    case hold(ClientResponse)
    /// Closes the connection.
    case close
}

/// A fake node that speaks Flotilla's wire protocol, and responds as a test's script specifies.
package final class TestNode: Sendable {
    /// Returns the reactions to a received frame. Called on the event loop of the connection that received the frame.
    package typealias Script = @Sendable (Received) -> [Reaction]

    struct State: Sendable {
        var script: Script
        var received: [Received] = []
        var connections: [ObjectIdentifier: any Channel] = [:]
        var held: [@Sendable () -> Void] = []
        var isReleased = false
        /// The number of calls to `replace()`, each of which gives the node a new ID.
        var replacements: UInt64 = 0
        var disguise: Hello.Node?
        var waiters: [(condition: @Sendable ([Received]) -> Bool, continuation: CheckedContinuation<Void, Never>)] = []
    }

    /// The node's name.
    package let name: NodeName
    /// The address on which the node listens.
    package let address: NodeAddress
    let state: Mutex<State>
    private let server: any Channel

    private init(name: NodeName, server: any Channel, box: StateBox) throws {
        self.name = name
        self.server = server
        address = NodeAddress(host: "127.0.0.1", port: UInt16(server.localAddress?.port ?? 0))
        state = Mutex(State(script: { _ in [] }))
        box.node.withLock { $0 = self }
    }

    /// Gives connection handlers access to the node, which can be created only after the server socket has its port.
    final class StateBox: Sendable {
        let node = Mutex<TestNode?>(nil)
    }

    /// Starts a node on a free port.
    package static func start(_ name: String, port: UInt16 = 0, script: Script? = nil) async throws -> TestNode {
        let box = StateBox()
        let nodeName = try NodeName(name)
        let server = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(TestNodeHandler(box: box))
                }
            }
            .bind(host: "127.0.0.1", port: Int(port)).get()
        let node = try TestNode(name: nodeName, server: server, box: box)
        if let script { node.follow(script) }
        return node
    }

    /// Makes new connections appear to reach another node, as if the address had been given to that node. `nil` ends the
    /// disguise. Open connections are not affected.
    package func pose(as other: Hello.Node?) { state.withLock { $0.disguise = other } }

    /// Replaces the node's script.
    package func follow(_ script: @escaping Script) { state.withLock { $0.script = script } }

    /// All frames that the node has received so far.
    package var received: [Received] { state.withLock { $0.received } }

    /// All commands that were received so far, in order.
    package var commands: [Received.Item] { received.flatMap(\.commands) }

    /// The node ID that the node reports in the handshake of new connections.
    package var id: NodeID { NodeID(high: 7 + state.withLock { $0.replacements }, low: UInt64(address.port)) }

    /// Changes the node's ID and closes its connections, to simulate a new node with the same name and address.
    package func replace() async {
        state.withLock { $0.replacements += 1 }
        await dropConnections()
    }

    /// The number of open client connections.
    package var connectionCount: Int { state.withLock { $0.connections.count } }

    /// Waits until the frames received so far satisfy a condition.
    package func wait(until condition: @escaping @Sendable ([Received]) -> Bool) async {
        await withCheckedContinuation { continuation in
            let done = state.withLock { state in
                if condition(state.received) { return true }
                state.waiters.append((condition, continuation))
                return false
            }
            if done { continuation.resume() }
        }
    }

    /// Sends all responses that `Reaction.hold` has held back, and sends later held responses immediately.
    package func release() {
        let held = state.withLock { state in
            state.isReleased = true
            defer { state.held = [] }
            return state.held
        }
        for action in held { action() }
    }

    /// Sends bytes over every connection. The bytes precede the response to any later request.
    package func broadcast(_ bytes: ByteBuffer) async {
        await onEachConnection { $0.writeAndFlush(bytes, promise: nil) }
    }

    /// Closes every connection, and keeps accepting new connections. No later request gets a response over a closed
    /// connection.
    package func dropConnections() async { await onEachConnection { $0.close(promise: nil) } }

    /// Runs an action on each connection's event loop, and waits for it. An event loop reads its sockets before it runs
    /// queued tasks, so without the wait, a later request could be handled before the action.
    private func onEachConnection(_ action: @escaping @Sendable (any Channel) -> Void) async {
        for channel in state.withLock({ Array($0.connections.values) }) {
            // The error can be ignored, because it only means that the event loop and its connections have shut down.
            try? await channel.eventLoop.submit { action(channel) }.get()
        }
    }

    /// Stops listening and closes every connection.
    package func stop() async {
        try? await server.close().get()
        await dropConnections()
    }

    /// Defers an action that sends a response until `release()` is called.
    func hold(_ action: @escaping @Sendable () -> Void) {
        let now = state.withLock { state in
            if !state.isReleased { state.held.append(action) }
            return state.isReleased
        }
        if now { action() }
    }

    /// Records a received frame, resumes the waiters whose condition now holds, and returns the script's reactions.
    func react(to received: Received) -> [Reaction] {
        let (script, ready) = state.withLock { state in
            state.received.append(received)
            let all = state.received
            let ready = state.waiters.filter { $0.condition(all) }.map(\.continuation)
            state.waiters.removeAll { $0.condition(all) }
            return (state.script, ready)
        }
        let reactions = script(received)
        for continuation in ready { continuation.resume() }
        return reactions
    }
}
