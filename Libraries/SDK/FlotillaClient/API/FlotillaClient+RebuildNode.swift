import FlotillaWire
import NIOCore

extension FlotillaClient {
    /// Confirms that a node that restarted with an empty data directory has permanently lost its old data.
    ///
    /// The fleet records the confirmation and starts replacing the node's members immediately. Each cluster replaces
    /// one member at a time, provided that a majority of the other members is up.
    ///
    /// - Warning: Never start a node on the old data directory again. Its members are no longer voters, but that node
    ///   would displace the new node.
    ///
    /// - Returns: The nodes that did not respond, and that cannot learn of the confirmation
    ///   from other nodes. Clusters whose leader is on such a node are repaired only when you repeat the call.
    /// - Throws: `FlotillaError` with the code `invalidArgument` if no node knows an earlier data directory of this
    ///   node.
    @discardableResult
    public func rebuildNode(_ name: NodeName, timeout: Duration? = nil) async throws -> [SilentNode] {
        let deadline = deadline(timeout)
        let (connected, missing) = try await wholeFleet(deadline)
        let roster = try await roster(deadline)
        let answers = await askEach(connected) { address in
            let response = try await self.send(.rebuildNode(name), to: address, deadline)
            guard case .done = response else { throw response.unexpected }
        }
        var silent = missing
        var refusal: (any Error)?
        for answer in answers {
            guard case .failure(let error) = answer.result, let node = answer.silence else { continue }
            switch (error as? FlotillaError)?.code {
            // A node that does not know both the old and the new data directory has nothing to replace.
            case .invalidArgument?: refusal = error
            case .timeout?, .unreachable?, .outcomeUnknown?:
                refusal = refusal ?? error
                silent.append(node)
            default: throw error
            }
        }
        if answers.allSatisfy({ $0.silence != nil }), let refusal { throw refusal }
        return roster.strangers(among: silent)
    }
}
