// Everything that a client needs, in one import.
@_exported import Flotilla
@_exported import FlotillaCoding
@_exported import FlotillaFoundation
@_exported import FlotillaResult

@_exported import struct HashTreeCollections.TreeDictionary
@_exported import struct HashTreeCollections.TreeSet
