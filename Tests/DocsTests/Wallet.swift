import FlotillaEmbeddedKit

/// The state machine of docs/build/client.md, which recognises a repeated command by its request ID.
struct Wallet: CodableMachine {
    enum Command: FlotillaCodable { case deposit(amount: UInt16, requestID: String) }
    var balance = 0
    var replies: [String: Int] = [:]
    init(configuration: MachineConfiguration) {}
    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Int {
        switch command {
        case .deposit(let amount, let requestID):
            if let reply = replies[requestID] { return reply }
            balance += Int(amount)
            replies[requestID] = balance
            return balance
        }
    }
    func answer(_ query: Nothing, at context: QueryContext) -> Int { balance }
}
