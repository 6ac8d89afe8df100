import FlotillaMachine

/// Chooses the few leaders that may keep decoded commands until they apply the commands, so that the memory for those
/// commands is limited for the whole node.
struct DecodedCommandKeepers {
    static let countMax = 8
    /// Shorter frames are not worth the memory.
    static let frameCommandsMin = 16

    private struct Keeper {
        weak var machine: HostedMachine?
    }

    private var keepers = [Keeper](repeating: Keeper(), count: countMax)

    /// Returns whether `machine`, which no worker thread may use, may keep the commands of a frame.
    mutating func admits(_ machine: HostedMachine, commands: Int) -> Bool {
        guard commands >= Self.frameCommandsMin else { return false }
        if keepers.contains(where: { $0.machine === machine }) { return true }
        let unused = keepers.firstIndex { $0.machine == nil }
        guard let position = unused ?? keepers.firstIndex(where: { $0.machine?.releaseDecodedCommands() ?? true })
        else { return false }
        keepers[position].machine = machine
        return true
    }
}
