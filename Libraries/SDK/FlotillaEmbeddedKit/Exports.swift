// Everything that a program with an embedded node needs, in one import.
@_exported import FlotillaCoding
@_exported import FlotillaEmbedded
@_exported import FlotillaFoundation
@_exported import FlotillaResult

// This import brings the conformance of `Nothing` to `FlotillaCodable`.
@_exported import struct FlotillaKit.Nothing
@_exported import struct HashTreeCollections.TreeDictionary
@_exported import struct HashTreeCollections.TreeSet
