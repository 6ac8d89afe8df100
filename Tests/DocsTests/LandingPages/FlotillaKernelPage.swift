import FlotillaKernel

/// The example of FlotillaKernel.docc.
enum FlotillaKernelPage {
    static func configure() {
        var kernel = KernelConfiguration()
        kernel.memoryMaxBytes = 2 << 30
        kernel.machineUpgrade = .manual
    }
}
