// Re-exports everything that an application with an embedded node needs, so that one import is enough.
@_exported import FlotillaEmbedded
@_exported import FlotillaKit

// The types of a node's settings and errors. The other types of these modules are not for applications.
@_exported import struct FlotillaConsensus.RaftSettings
@_exported import struct FlotillaEngine.ClusterSettings
@_exported import enum FlotillaEngine.HaltDiffering
@_exported import struct FlotillaEngine.KernelConfiguration
@_exported import enum FlotillaEngine.MachineUpgrade
@_exported import struct FlotillaStorage.StorageError
@_exported import enum FlotillaStorage.WALSyncMethod
