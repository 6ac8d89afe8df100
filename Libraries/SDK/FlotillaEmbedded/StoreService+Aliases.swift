import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaNode
import Logging
import NIOCore

/// Overloads of the initializers without the `client` parameter, for source compatibility with code that refers to them
/// by their full names.
extension StoreService {
    @_disfavoredOverload @_documentation(visibility: internal)
    public convenience init(
        at address: String = "127.0.0.1:0", among addresses: [String]? = nil, in directory: String, id: String? = nil,
        machine: String = "kv",
        settings: ByteBuffer = ByteBuffer(), machines: MachineRegistry = .shipped,
        handlers: [String: MachineHandler] = [:], logger: Logger = Logger(label: "flotilla"),
        configure: (inout NodeConfiguration) -> Void = { _ in }
    ) throws {
        try self.init(
            at: address, among: addresses, in: directory, id: id, machine: machine, settings: settings,
            machines: machines, handlers: handlers, logger: logger, client: ClientConfiguration(), configure: configure)
    }

    @_disfavoredOverload @_documentation(visibility: internal)
    public convenience init<Machine: StateMachine>(
        at address: String = "127.0.0.1:0", among addresses: [String]? = nil, in directory: String, id: String? = nil,
        of machine: Machine.Type, settings: ByteBuffer = ByteBuffer(), machines: MachineRegistry = .shipped,
        handlers: [String: MachineHandler] = [:], logger: Logger = Logger(label: "flotilla"),
        configure: (inout NodeConfiguration) -> Void = { _ in }
    ) throws {
        try self.init(
            at: address, among: addresses, in: directory, id: id, of: machine, settings: settings, machines: machines,
            handlers: handlers, logger: logger, client: ClientConfiguration(), configure: configure)
    }
}
