import FlotillaWire

/// Routes the requests of the archiver: the engine serves backups, and the kernel performs restores.
extension Kernel {
    func receive(_ request: ArchiveRequest, correlation: UInt64, on link: Link) {
        func ticket(_ milliseconds: UInt32) -> RequestTicket {
            engine.ticket(correlation, on: link, timeout: milliseconds)
        }
        switch request {
        case .watch(let number, let timeout):
            engine.serveAnnouncements(since: number, ticket(timeout))
        case .readSnapshot(let uid, let name, let position):
            withServer(uid, link, correlation) { engine.serveSnapshot(name, at: position, of: $0, ticket(60_000)) }
        case .readLog(let uid, let index, let timeout):
            withServer(uid, link, correlation) { engine.serveLog(from: index, of: $0, ticket(timeout)) }
        case .restoreServer(let request):
            let waiting = ticket(request.timeoutMilliseconds)
            whenFleetIsKnown(waiting) { $0.stage(request, waiting) }
        case .restorePart(let uid, let name, let position, let content):
            withServer(uid, link, correlation) {
                receiveRestoredChunk(content, at: position, of: name, for: $0, ticket(60_000))
            }
        case .restoreEntries(let uid, let entries, let timeout):
            withServer(uid, link, correlation) { appendRestoredEntries(entries, for: $0, ticket(timeout)) }
        case .decideRestore(let uid, let decision, let timeout):
            withServer(uid, link, correlation) { decide(decision, for: $0, ticket(timeout)) }
        case .unfreeze(let uid, let timeout): withServer(uid, link, correlation) { unfreeze($0, ticket(timeout)) }
        }
    }
}
