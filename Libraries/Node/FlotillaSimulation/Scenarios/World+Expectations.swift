import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Assertions on responses that a scenario knows in advance. Any other response fails the simulation.
extension World {
    /// Sends a request to a node, and checks that the request is rejected with `code`.
    func expect(_ code: FlotillaError.Code, from request: ClientRequest, at host: Int, _ scenarioClient: ScenarioClient)
    {
        let response = answer(to: request, of: host, by: scenarioClient)
        if case .error(let error)? = response, error.code == code { return }
        fail(.client, "n\(host + 1) answers \(request) not with \(code), but with: \(said(response))")
    }

    /// Sends a command or query to a cluster's leader, retrying after transient errors, and checks the final outcome.
    ///
    /// - Parameters:
    ///   - code: The error with which the request must be rejected, or `nil` if it must succeed.
    ///   - send: Sends the request to the given member and node, and returns the request number.
    /// - Returns: The request number of the last attempt.
    @discardableResult func expect(
        _ code: FlotillaError.Code?, for what: String, in cluster: ClusterID, _ scenarioClient: ScenarioClient,
        _ send: (ServerUID, Int) -> UInt64
    ) -> UInt64? {
        var number: UInt64?
        let isOver = advance(for: Self.healLimit) { [self] in
            if let number {
                guard scenarioClient.isOver(number) else { return false }
                if scenarioClient.answer(number) != nil || scenarioClient.refusal(number)?.isFinalRefusal == true {
                    return true
                }
            }
            number = leader(of: cluster).map { send($0.server.uid, $0.host) }
            return false
        }
        let refusal = number.flatMap(scenarioClient.refusal)
        if !isOver {
            fail(.liveness, "\(what) is neither answered nor refused: \(state(of: cluster))")
        } else if refusal?.code != code {
            let expected = code.map { "refused as \($0)" } ?? "answered"
            fail(.client, "\(what) should be \(expected), and is \(refusal.map { "refused: \($0)" } ?? "answered")")
        }
        return number
    }
}

extension FlotillaError {
    /// Whether a retry would get the same error, regardless of which member is the leader.
    fileprivate var isFinalRefusal: Bool { !isTransient && code != .outcomeUnknown && code != .overwritten }
}
