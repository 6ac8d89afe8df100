import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

struct MachineRegistryTests {
    private struct Constant: StateMachine {
        init(configuration: MachineConfiguration) {}
        func apply(_ command: Nothing, at context: ApplyContext, effects: inout Effects) -> Nothing { Nothing() }
        func answer(_ query: Nothing, at context: QueryContext) -> Int64 { 42 }
    }

    private func configuration(settings: String = "") throws -> MachineConfiguration {
        MachineConfiguration(cluster: try ClusterName("test"), settings: ByteBuffer(string: settings))
    }

    @Test("A registry lists its names in alphabetical order")
    func names() {
        var registry = MachineRegistry()
        #expect(registry.names == [])
        for name in ["b", "c", "a"] { registry.register(Adder.self, as: name) }
        #expect(registry.names == ["a", "b", "c"])
    }

    @Test("State machines that are created separately share no state")
    func independent() throws {
        let (first, second) = (try AdderServer(), try AdderServer())
        var run = RunBuilder()
        run.append(1)
        try first.apply(run.bytes)
        #expect(try first.sum() == 1)
        #expect(try second.sum() == 0)
    }

    @Test("A later registration replaces an earlier registration with the same name")
    func replacement() throws {
        var registry = MachineRegistry()
        registry.register(Adder.self, as: "machine")
        registry.register(Constant.self, as: "machine")
        #expect(registry.names == ["machine"])
        let machine = try registry.makeMachine(named: "machine", configuration: configuration())
        #expect(machine is MachineHost<Constant>)
    }

    @Test("The error for an unknown state machine lists the registered names")
    func unknownName() throws {
        var registry = MachineRegistry()
        registry.register(Adder.self, as: "adder")
        let configuration = try configuration()
        #expect {
            try registry.makeMachine(named: "adderr", configuration: configuration)
        } throws: { error in
            guard let error = error as? FlotillaError else { return false }
            return error.code == .unknownMachine && error.message.contains("adderr")
                && error.message.hasSuffix("available: adder")
        }
    }

    @Test("The error for a rejected configuration names the state machine")
    func badConfiguration() throws {
        var registry = MachineRegistry()
        registry.register(Adder.self, as: "adder")
        let configuration = try configuration(settings: "speed=11")
        #expect {
            try registry.makeMachine(named: "adder", configuration: configuration)
        } throws: { error in
            guard let error = error as? FlotillaError else { return false }
            return error.code == .invalidArgument && error.message.contains("'adder'")
                && error.message.contains("BadSettings")
        }
    }

    private enum Other {
        struct Constant: StateMachine {
            init(configuration: MachineConfiguration) {}
            func apply(_ command: Nothing, at context: ApplyContext, effects: inout Effects) {}
            func answer(_ query: Nothing, at context: QueryContext) -> Int64 { 0 }
        }
    }

    @Test func `two types with the same default name are rejected unless one is named explicitly`() throws {
        var registry = MachineRegistry()
        for _ in 0..<2 { registry.register(Constant.self) }
        try registry.checkNames()
        registry.register(Other.Constant.self)
        let error = #expect(throws: FlotillaError.self) { try registry.checkNames() }
        #expect(error?.message.contains("Other.Constant share the name 'Constant'") == true)
        registry.register(Other.Constant.self, as: "Constant")
        try registry.checkNames()
    }
}
