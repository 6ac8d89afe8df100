import FlotillaConsensus
import FlotillaKernel
import FlotillaMachines
import FlotillaWire
import NIOCore

/// Sends local queries to random members, including members that are installing a snapshot. A member may return stale
/// data or report that it is busy, but must never report an internal error.
final class LocalReader: ClientConnectionOwner {
    private unowned let world: World
    /// A separate random stream, so that this client's draws do not change the rest of the simulation.
    private var random: Randomness
    private var connections: [Int: ClientConnection] = [:]
    private var last: UInt64 = 0
    private var asked: [UInt64: (cluster: Int, work: ClientWork)] = [:]

    init(world: World) {
        self.world = world
        random = .of("onlooker's work", seed: world.plan.seed)
    }

    static let host = SimulatedNetwork.clientsStart + 97

    /// Starts sending local queries, and continues for as long as the workload runs.
    func start() {
        guard world.plan.options.hasLocalReader else { return }
        lookAgain(every: random.pick([10_000_000, 60_000_000, 300_000_000]))
    }

    private func lookAgain(every pause: UInt64) {
        world.scheduler.after(random.time(0...2 * pause)) { [self] in
            guard world.isRunning, world.wantsWork else { return }
            look()
            lookAgain(every: pause)
        }
    }

    private func look() {
        let cluster = random.number(0...(world.plan.options.clusters.count - 1))
        let work = WorkDrawer.lastWord(
            of: world.plan.options.clusters[cluster].machine, key: random.number(0...(world.plan.options.keys - 1)))
        let servers = world.servers(of: cluster)
        guard !servers.isEmpty else { return }
        let (node, server) = random.pick(servers)
        last += 1
        asked[last] = (cluster, work)
        let connection = connections[node] ?? ClientConnection(from: Self.host, to: node, owner: self, world: world)
        connections[node] = connection
        connection.send { buffer in
            buffer.writeFrame(.queries) { buffer in
                let start = buffer.writerIndex
                QueryBatch.begin(target: server.uid, consistency: .local, into: &buffer)
                QueryBatch.append(correlation: last, into: &buffer) { work.encode(into: &$0) }
                QueryBatch.setCount(1, from: start, in: &buffer)
            }
        }
    }

    func received(_ type: FrameType, correlation: UInt64, body: ByteBuffer, on connection: ClientConnection) {
        do throws(WireError) {
            switch type {
            case .answers:
                var answers: [(UInt64, LogIndex, ByteBuffer)] = []
                _ = try ResultBatch.decode(body) { answers.append(($0, $1, $2)) }
                for (number, index, bytes) in answers {
                    // Check only that the result can be decoded. The members' states are compared at the end of the
                    // run.
                    _ = try asked.removeValue(forKey: number)?.work.answer(in: bytes, index: index)
                    world.report.localReads += 1
                }
            case .rejections:
                var reader = WireReader(body)
                refused(try Rejections(from: &reader))
            default: break
            }
        } catch {
            world.fail(.client, "a local reader can't read what it is sent: \(error)")
        }
    }

    private func refused(_ rejections: Rejections) {
        for number in rejections.correlations {
            guard let (cluster, work) = asked.removeValue(forKey: number) else { continue }
            world.report.refusedLocalReads += 1
            // Tolerate an internal error if the cluster has a removed member, because that member has no peer from
            // which to repair corrupted data.
            let isLeft = world.servers(of: cluster).contains { $0.server.core.isRemoved }
            guard rejections.error.code == .internalError, !isLeft else { continue }
            world.fail(
                .kernel, "\(work) of \(world.clusterNames[cluster]) at a member is refused: \(rejections.error)")
        }
    }

    func ended(_ connection: ClientConnection) {
        if connections[connection.node] === connection { connections[connection.node] = nil }
    }
}
