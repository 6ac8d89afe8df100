// Everything that a program with an embedded node needs, in one import.
@_exported import FlotillaCoding
@_exported import FlotillaEmbedded
@_exported import FlotillaFoundation
@_exported import FlotillaResult

@_exported import struct HashTreeCollections.TreeDictionary
@_exported import struct HashTreeCollections.TreeSet
