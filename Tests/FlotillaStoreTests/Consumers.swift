import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaClient

/// Waits for a consumer's next message, and returns `nil` if none arrives within `time`.
func next(_ consumer: QueueConsumer, within time: Duration) async throws -> Queue.Delivery? {
    let taking = Task {
        var iterator = consumer.makeAsyncIterator()
        return try await iterator.next()
    }
    let limit = Task {
        // This sleep is the timeout for the message.
        try await Task.sleep(for: time)
        taking.cancel()
    }
    defer { limit.cancel() }
    return try await taking.value
}

/// Closes the client's session on the cluster, as if it had expired, and makes the client open a new session.
func changeSession(of client: FlotillaClient, with jobs: ClusterClient<Queue>) async throws {
    let name = jobs.name
    let response: ClientResponse = try await client.onLoop { core, complete in
        let cluster = core.cluster(name)
        guard let session = cluster.session.current, let leader = cluster.leader else {
            return complete(.failure(FlotillaError(.internalError, "there is no session")))
        }
        core.send(
            .endSessions(leader.uid, [session.id]), to: leader.address, deadline: .now() + .seconds(5),
            complete: complete)
    }
    #expect(response == .done)
    // Send a command without effect. Its rejection tells the client that the session has expired.
    _ = try await jobs.process(.drop([]))
}
