import FlotillaWire

/// The end of a node.
extension Kernel {
    /// Begins a graceful shutdown. A staged member without a decision is deleted, because its client loses the
    /// connection.
    package func stop() {
        for server in stagedServers where server.fleet.staging?.attempt == nil {
            abandonRestore(of: server, because: FlotillaError(.shuttingDown, "node \(identity.name) is stopping"))
        }
        engine.stop()
    }

    /// Breaks the reference cycles, so that the memory is freed. The kernel must not be used afterwards.
    package func tearDown() {
        engine.tearDown()
        inquiries = NameInquiries()
        registrar = Registrar(incarnation: identity.incarnation, now: now)
    }
}
