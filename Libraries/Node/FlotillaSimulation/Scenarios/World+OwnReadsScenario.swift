import FlotillaKernel
import FlotillaMachine
import FlotillaWire

/// A scenario in which applications embed a node and read its state machines in-process.
extension World {
    /// The status of one in-process linearizable read.
    private final class OwnRead {
        var isOver = false
        var isAnswered = false
    }

    /// Partitions a leader, and lets a new leader commit commands. An in-process linearizable read at any member must
    /// see those commands or fail. Each read must complete exactly once, even if the node stops. Finally, a read at the
    /// leader must succeed.
    func tryOwnReads(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (old, others) = (nodes[0], Array(nodes[1...2]))
        let request = startRequest(&random, on: [old] + others)
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: old), lead(cluster, old) else { return false }
        cut(old, from: others)
        // Start the first read immediately, so that it reaches the old leader before that member steps down.
        var reads = [read(request, at: old)]
        let takes = takesCommands(cluster, from: scenarioClient)
        reads += ([old] + others).map { read(request, at: $0) }
        wait(random.time(0...500_000_000))
        if random.chance(perMille: 500) {
            computers[old].process?.stop()
            computers[old].start()
        }
        if reads[0].isAnswered { fail(.linearizability, "n\(old + 1) answers a consistent read while it is cut off") }
        join(old, with: others)
        guard takes, reached("end all reads", advance(for: Self.healLimit) { reads.allSatisfy(\.isOver) }), serve([old])
        else { return false }
        var last: OwnRead?
        let isAnswered = advance(for: Self.healLimit) { [self] in
            if let last, last.isAnswered || !last.isOver { return last.isAnswered }
            last = leader(of: cluster).map { read(request, at: $0.host) }
            return false
        }
        return reached("answer a read: \(state(of: cluster))", isAnswered)
    }

    private func read(_ cluster: ClientRequest.StartCluster, at host: Int) -> OwnRead {
        let read = OwnRead()
        let committed = checker.lastCommitted(of: cluster.cluster)
        let isAsked: Void? = computers[host].serving?.act { kernel in
            kernel.engine.look(at: cluster.name, .consistent, timeout: .seconds(3)) { [unowned self] result in
                if read.isOver { fail(.kernel, "a read at n\(host + 1) ends twice") }
                read.isOver = true
                guard case .success((_, let context)) = result else { return }
                read.isAnswered = true
                guard context.index < committed else { return }
                fail(.linearizability, "n\(host + 1) reads entry \(context.index), and \(committed) was committed")
            }
        }
        if isAsked == nil { read.isOver = true }
        return read
    }
}
