// Re-export the client API, so that an application that embeds a node does not need `import Flotilla`.
//
// The following modules are exported whole, because their names are unlikely to conflict with an application's names.
@_exported import FlotillaClient
@_exported import FlotillaMachine
@_exported import FlotillaNode

// These types are exported individually, because their modules also contain names that other libraries use: `Counter`
// (swift-metrics), for example. Exporting any type of a module also exports that module's extensions,
// such as `put` and `get`.
@_exported import protocol Flotilla.ByteContent
@_exported import protocol Flotilla.ByteConvertible
@_exported import typealias Flotilla.FencingToken
@_exported import protocol Flotilla.FlotillaFailure
@_exported import struct Flotilla.KeyValueListing
@_exported import struct Flotilla.LeaseLost
@_exported import struct Flotilla.LockHolder
@_exported import struct Flotilla.LockLost
@_exported import struct Flotilla.QueryAnswers
@_exported import typealias Flotilla.QueueDeadLetter
@_exported import typealias Flotilla.QueueDeadLetters
@_exported import struct Flotilla.QueueJob
@_exported import struct Flotilla.QueueJobs
@_exported import struct Flotilla.QueueMessage
@_exported import struct Flotilla.QueueMessages
@_exported import enum Flotilla.TreeCondition
@_exported import struct Flotilla.TreeDeletion
@_exported import struct Flotilla.TreeListing
@_exported import class Flotilla.TreeProjection
@_exported import class Flotilla.TreeTransaction
@_exported import struct Flotilla.TreeWatch
@_exported import struct FlotillaMachines.KeyValue
@_exported import struct FlotillaMachines.Locks
@_exported import struct FlotillaMachines.Queue
@_exported import struct FlotillaMachines.Tree
@_exported import struct FlotillaMachines.TreePath
@_exported import struct FlotillaMachines.TreePattern
@_exported import struct FlotillaWire.AppliedEntry
@_exported import struct FlotillaWire.ClusterID
@_exported import struct FlotillaWire.ClusterName
@_exported import enum FlotillaWire.CommandPriority
@_exported import struct FlotillaWire.FlotillaError
@_exported import enum FlotillaWire.Limits
@_exported import struct FlotillaWire.LogIndex
@_exported import struct FlotillaWire.MachineVersion
@_exported import struct FlotillaWire.Member
@_exported import enum FlotillaWire.MemberRole
@_exported import struct FlotillaWire.MessageMark
@_exported import struct FlotillaWire.NameError
@_exported import struct FlotillaWire.NamedValue
@_exported import struct FlotillaWire.NodeAddress
@_exported import struct FlotillaWire.NodeName
@_exported import enum FlotillaWire.QueryConsistency
@_exported import struct FlotillaWire.ServerID
@_exported import struct FlotillaWire.SessionID
@_exported import struct FlotillaWire.Term
@_exported import protocol FlotillaWire.WireCodable
@_exported import struct FlotillaWire.WireError
@_exported import struct FlotillaWire.WireReader
@_exported import struct NIOCore.ByteBuffer
