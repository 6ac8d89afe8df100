import FlotillaKernel
import FlotillaMachines
import FlotillaWire
import NIOCore

/// What whole nodes do for a command, everything but sockets and disk: a frame of commands comes in, entries go to the
/// log and to followers, and a frame with the results goes out. With three nodes it is what all of them do together.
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

/// The same with puts that go to a thousand clusters in turn, each with four keys. So those of a turn share nothing, and
/// the state of a cluster has left the processor's cache before its next command.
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
