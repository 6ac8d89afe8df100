// Re-export the client's modules, so that an application only needs `import Flotilla`.
@_exported import FlotillaClient
@_exported import FlotillaMachine
@_exported import FlotillaMachines
@_exported import FlotillaWire

@_exported import struct NIOCore.ByteBuffer
