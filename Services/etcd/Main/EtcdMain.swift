import FlotillaEtcd
import FlotillaServing

@main
struct EtcdMain {
    static func main() async { await ServiceProgram.main(EtcdCommand.self) }
}
