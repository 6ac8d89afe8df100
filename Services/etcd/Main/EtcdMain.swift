import CFlotilla
import FlotillaEtcd
import FlotillaServing

@main
struct EtcdMain {
    static func main() async {
        // Make all threads share one malloc arena, because trimming the heap shortens only the main arena.
        flotilla_share_heap()
        await ServiceProgram.main(EtcdCommand.self)
    }
}
