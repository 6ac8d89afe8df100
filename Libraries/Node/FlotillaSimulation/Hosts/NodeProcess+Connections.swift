import FlotillaKernel
import FlotillaWire
import NIOCore

/// Connects the kernel's `Link` objects, which represent its network connections, to the simulated network.
extension NodeProcess {
    func accept(_ end: ConnectionEnd) -> (any Party)? {
        guard isServing else { return nil }
        // Identify the peer now, because the peer's end of the connection may be gone by the time a paused process
        // resumes.
        let speaker = speaker(of: end)
        computer.whenAwake(self) { [self] in
            guard isServing, let kernel else { return }
            tellTime()
            join(end, to: kernel.engine.accepted(as: speaker))
        }
        return self
    }

    func connect(_ dial: Engine.Dial) {
        guard let target = world.computers.first(where: { $0.address == dial.address }) else {
            return scheduler.after(SimulatedNetwork.timeout) { [self] in
                computer.whenAwake(self) { self.dialled(dial, nil) }
            }
        }
        world.network.dial(from: computer.number, to: target.number, as: self) { [self] end in
            world.trace.add(
                world.scheduler.now, .dialled, UInt64(computer.number), UInt64(target.number), end == nil ? 0 : 1)
            computer.whenAwake(self) { self.dialled(dial, end) }
        }
    }

    private func dialled(_ dial: Engine.Dial, _ end: ConnectionEnd?) {
        guard isServing, let kernel else { return }
        tellTime()
        if let end {
            join(end, to: kernel.engine.connected(dial, as: speaker(of: end)))
        } else {
            kernel.engine.connectFailed(dial)
        }
        touched()
    }

    private func speaker(of end: ConnectionEnd) -> Speaker { end.peerHost.map { world.speaker(on: $0) } ?? .anybody }

    private func join(_ end: ConnectionEnd, to link: Link) {
        connections[link.id] = end
        links[end.key] = link
        touched()
    }

    package func received(_ bytes: ByteBuffer, on end: ConnectionEnd) {
        computer.whenAwake(self) { [self] in deliverToKernel(bytes, on: end) }
    }

    private func deliverToKernel(_ bytes: ByteBuffer, on end: ConnectionEnd) {
        let key = end.key
        guard isServing, let kernel, let link = links[key] else { return }
        world.noteDelivery(bytes, from: end.peerHost ?? 0, to: computer.number)
        tellTime()
        var buffer = bytes
        if var before = unfinished.removeValue(forKey: key) {
            before.writeImmutableBuffer(bytes)
            buffer = before
        }
        if end.peerHost.map({ $0 < SimulatedNetwork.clientsStart }) ?? false {
            world.checker.arrives(buffer, on: computer.number)
        }
        do {
            try kernel.engine.receive(&buffer, on: link.id)
            if buffer.readableBytes > 0 { unfinished[key] = buffer }
        } catch {
            refuse(error, on: end, link)
        }
        touched()
    }

    /// Closes a connection that delivered malformed bytes. The simulated network never alters bytes, so malformed bytes
    /// are a bug unless `ForeignClient` sent them.
    private func refuse(_ error: WireError, on end: ConnectionEnd, _ link: Link) {
        if end.peerHost != ForeignClient.host {
            world.fail(.kernel, "node \(computer.name) is sent what it can't read: \(error)")
        }
        world.network.close(end)
        forget(end)
        kernel?.engine.closed(link.id, reason: error.description)
    }

    package func socketDrained(_ end: ConnectionEnd) {
        computer.whenAwake(self) { [self] in
            guard isServing, let link = links[end.key] else { return }
            tellTime()
            kernel?.engine.socketHolds(world.network.backlog(of: end), of: link)
            touched()
        }
    }

    package func closed(_ end: ConnectionEnd, reason: String) {
        computer.whenAwake(self) { [self] in
            guard let link = links[end.key] else { return }
            world.trace.add(
                world.scheduler.now, .connectionClosed, UInt64(computer.number), UInt64(end.peerHost ?? 0))
            forget(end)
            guard isServing, let kernel else { return }
            tellTime()
            kernel.engine.closed(link.id, reason: reason)
            touched()
        }
    }

    private func forget(_ end: ConnectionEnd) {
        if let link = links.removeValue(forKey: end.key) { connections[link.id] = nil }
        unfinished[end.key] = nil
    }

    /// Sends all output that a link has queued.
    func flush(_ link: Link) {
        guard let end = connections[link.id] else { return link.drain { _ in } }
        var bytes = ByteBuffer()
        link.drain { if bytes.readableBytes == 0 { bytes = $0 } else { bytes.writeImmutableBuffer($0) } }
        world.network.send(bytes, from: end)
        kernel?.engine.socketHolds(world.network.backlog(of: end), of: link)
        if link.closesAfterFlush {
            world.network.close(end)
            forget(end)
            let id = link.id
            // Notify the kernel of the close in a later event-loop turn, as a real socket would.
            world.scheduler.after(0) { [self] in
                computer.whenAwake(self) { [self] in
                    guard isServing, let kernel else { return }
                    tellTime()
                    kernel.engine.closed(id, reason: "closed")
                    touched()
                }
            }
        }
    }
}
