# Configures the API reference on Swift Package Index. `make docs` builds the same modules.
version: 1
builder:
  configs:
    - platform: linux
      custom_documentation_parameters:
        - --experimental-skip-synthesized-symbols
        - --disable-parameters-and-returns-validation
      # Readers start at the first module. After the kits, each module precedes the modules that it imports.
      documentation_targets:
        - FlotillaKit
        - FlotillaEmbeddedKit
        - FlotillaTestKit
        - FlotillaEmbedded
        - Flotilla
        - FlotillaClient
        - FlotillaTesting
        - FlotillaNode
        - FlotillaKernel
        - FlotillaEngine
        - FlotillaFoundation
        - FlotillaResult
        - FlotillaCoding
        - FlotillaMachines
        - FlotillaMachine
        - FlotillaWire
