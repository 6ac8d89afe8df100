import Flotilla
import FlotillaStorage
import FlotillaWire

extension StorageError: FlotillaFailure {
    /// Always `unknown`, because other nodes may commit the commands that this node failed to store.
    public var fate: FlotillaError.Fate { .unknown }
    /// Whether a new node can start later, because the data directory is only locked or the disk is only full.
    public var isRetryable: Bool { code == .locked || cause?.isOutOfSpace == true }
}
