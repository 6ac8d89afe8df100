// Everything that the tests of an application need, in one import: simulated clusters, and real nodes in the test process.
@_exported import FlotillaEmbeddedKit
@_exported import FlotillaTesting
