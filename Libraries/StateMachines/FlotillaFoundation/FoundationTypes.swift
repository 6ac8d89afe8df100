@_exported import FlotillaCoding
import FlotillaWire

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

// These conformances are in a separate, optional product because a type can conform to a protocol only once per
// process. In FlotillaCoding, they would break an application that has its own codecs for these types, or change its
// encoding.

extension Data: FlotillaCodable {}
extension Date: FlotillaCodable {}
extension UUID: FlotillaCodable {}
