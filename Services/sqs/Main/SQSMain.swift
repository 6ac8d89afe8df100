import FlotillaSQS
import FlotillaServing

@main
struct SQSMain {
    static func main() async { await ServiceProgram.main(SQSCommand.self) }
}
