import FlotillaKernel
import FlotillaMachines
import FlotillaWire
import NIOCore

/// Benchmarks all of a node's work for a command, except socket and disk I/O: receiving the frame, appending and
/// replicating the entries, and sending the results. The three-node benchmarks measure the total of all three nodes.
let nodePieces = [
    Piece(name: "node-add") { count in process(count, nodes: 1, machine: "counter") { $0.add(into: &$2) } },
    Piece(name: "node-put") { count in process(count, nodes: 1, machine: "kv") { $0.put($1, into: &$2) } },
    Piece(name: "three-nodes-add") { count in process(count, nodes: 3, machine: "counter") { $0.add(into: &$2) } },
    Piece(name: "three-nodes-put") { count in process(count, nodes: 3, machine: "kv") { $0.put($1, into: &$2) } },
    Piece(name: "three-nodes-put-spread") { count in spread(count) },
]

private func process(
    _ count: Int, nodes: Int, machine: String, _ write: (inout Commands, Int, inout ByteBuffer) -> Void
) {
    let group = must { try NodeGroup(nodes) }
    let server = must { try group.startCluster(machine: machine) }
    var commands = Commands(session: must { try group.openSession(of: server) })
    for first in stride(from: 0, to: count, by: batchSize) {
        let numbers = first..<min(first + batchSize, count)
        var frame = ByteBuffer()
        writeCommands(numbers, to: server, into: &frame) { write(&commands, $0, &$1) }
        let before = group.client.results
        measured {
            group.receive(&frame)
            group.settle()
        }
        check(group.client.results == before + numbers.count, "\(group.client.results) results")
    }
}

/// Benchmarks three nodes with puts that go round-robin to 1,000 clusters of four keys each. The commands of a batch
/// therefore share no work, and a cluster's state is evicted from the CPU cache before the cluster's next command.
private func spread(_ count: Int) {
    let group = must { try NodeGroup(3) }
    var clusters = (1...1_000).map { number in
        let server = must { try group.startCluster(number, machine: "kv") }
        return (server: server, commands: Commands(session: must { try group.openSession(of: server) }, inFlight: 1))
    }
    for first in stride(from: 0, to: count, by: batchSize) {
        let numbers = first..<min(first + batchSize, count)
        var frames = ByteBuffer()
        for number in numbers {
            let place = number % clusters.count
            writeCommands(number..<number + 1, to: clusters[place].server, into: &frames) {
                clusters[place].commands.put($0 / 1_000 % 4, into: &$1)
            }
        }
        let before = group.client.results
        measured {
            group.receive(&frames)
            group.settle()
        }
        check(group.client.results == before + numbers.count, "\(group.client.results) results")
    }
}
