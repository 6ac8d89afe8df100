import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import Testing

/// Tests a rolling upgrade, in which the members receive new state machine code one at a time.
@Suite struct UpgradeTests {
    private struct Shelf: CodableMachine {
        enum Command: FlotillaCodable {
            case put(book: String)
        }
        var books: [String] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Int {
            guard case .put(let book) = command else { return 0 }
            books.append(book)
            return books.count
        }
        func answer(_ query: Nothing, at context: QueryContext) -> [String] { [books.last ?? ""] }
    }

    /// The next version of `Shelf`, with a book's place in the command and in the state. Records the places from
    /// version 1 on.
    private struct NextShelf: CodableMachine {
        enum Command: FlotillaCodable {
            case put(book: String, place: Int?)
        }
        static var versions: ClosedRange<MachineVersion> { 0...1 }
        var books: [String] = []
        var places: [Int]?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Int {
            guard case .put(let book, let place) = command else { return 0 }
            books.append(book)
            if context.machineVersion > 0 { places = (places ?? []) + [place ?? 0] }
            return books.count
        }
        func answer(_ query: Nothing, at context: QueryContext) -> [String] {
            [books.last ?? "", "places: \(places?.count ?? 0)"]
        }
    }

    /// With 3 commands, the upgraded members replay the old log. With 80, they also load an old snapshot.
    @Test(arguments: [3, 80]) func `new code continues from the log and snapshot of the old code`(
        count: Int
    ) throws {
        let shelf = try TestCluster(of: Shelf.self)
        // Use a long title, so that a few dozen commands trigger a snapshot.
        let title = String(repeating: "long ", count: 300)
        for number in 1...count { #expect(try shelf.process(.put(book: title + "\(number)")) == number) }
        for member in shelf.members {
            shelf.stop(member)
            shelf.install(NextShelf.self, on: member)
            shelf.start(member)
            try shelf.advance(by: .seconds(3))
        }
        #expect(try shelf.process(.put(book: "Emma")) == count + 1)
        try shelf.advance(by: .seconds(1))
        for member in shelf.members {
            #expect(try shelf.query(Nothing(), consistency: .local, of: member) == ["Emma", "places: 1"])
        }
    }
}
