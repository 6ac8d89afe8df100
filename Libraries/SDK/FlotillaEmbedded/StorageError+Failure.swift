import Flotilla
import FlotillaStorage
import FlotillaWire

extension StorageError: FlotillaFailure {
    /// Always `unknown`, because other nodes may commit the commands that this node failed to store.
    public var fate: FlotillaError.Fate { .unknown }
    /// Whether starting a new node can succeed later, which is the case if the data directory is locked or the disk is
    /// full.
    public var isRetryable: Bool { code == .locked || cause?.isOutOfSpace == true }
}
