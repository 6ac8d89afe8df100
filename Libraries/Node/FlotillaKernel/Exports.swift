// The settings of a node are declared in the engine, and applications import them through this module.
@_exported import FlotillaEngine
