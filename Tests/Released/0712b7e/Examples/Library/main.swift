import FlotillaEmbedded
import FlotillaFoundation
import Foundation
import Logging

/// The dates on which books are due. Its reply is `Void`, and its answer is a type of Foundation.
struct Loans: CodableMachine {
    enum Command: FlotillaCodable { case lend(book: String, until: Date) }

    var due: [String: Date] = [:]

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) {
        switch command {
        case .lend(let book, let date): due[book] = date
        }
    }

    func answer(_ book: String, at context: QueryContext) -> Date { due[book] ?? Date(timeIntervalSince1970: 0) }
}

// An application of release 0.3 with a node in its process. Its arguments are the node's address and data directory.
LoggingSystem.bootstrap(StreamLogHandler.standardError(label:))
let arguments = CommandLine.arguments
let store = try StoreService(at: arguments[1], among: [arguments[1]], in: arguments[2], of: Loans.self)
let running = Task { try await store.run() }
try await store.waitForLeader()
let loans = store.cluster(of: Loans.self)
_ = try await loans.process(.lend(book: "Emma", until: Date(timeIntervalSince1970: 86_400)), timeout: .seconds(30))
for try await date in loans.answers(to: "Emma").prefix(1) { print("due", Int(date.timeIntervalSince1970)) }
running.cancel()
_ = await running.result
