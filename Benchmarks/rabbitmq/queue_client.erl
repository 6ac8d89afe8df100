%% Runs the loads of Benchmarks/Sources/QueueLoad on a quorum queue, and prints a report in JSON.
-module(queue_client).
-export([main/0]).

-include_lib("amqp_client/include/amqp_client.hrl").

-define(QUEUE, <<"jobs">>).
-define(PATIENCE, 60000).

main() ->
    [Argument] = init:get_plain_arguments(),
    #{<<"port">> := Port, <<"operation">> := Operation, <<"in_flight">> := InFlight, <<"amount">> := Amount,
      <<"bytes">> := Bytes} = json:decode(list_to_binary(Argument)),
    {ok, _} = application:ensure_all_started(amqp_client),
    {ok, Connection} = amqp_connection:start(#amqp_params_network{host = "127.0.0.1", port = Port}),
    {ok, Channel} = amqp_connection:open_channel(Connection),
    Arguments = [{<<"x-queue-type">>, longstr, <<"quorum">>}, {<<"x-quorum-initial-group-size">>, long, 3}],
    #'queue.declare_ok'{} =
        amqp_channel:call(Channel, #'queue.declare'{queue = ?QUEUE, durable = true, arguments = Arguments}),
    #'confirm.select_ok'{} = amqp_channel:call(Channel, #'confirm.select'{}),
    amqp_channel:register_confirm_handler(Channel, self()),
    Publish = fun() ->
        Body = <<(now_ns()):64/signed, 0:(8 * (Bytes - 8))>>,
        Message = #amqp_msg{props = #'P_basic'{delivery_mode = 2}, payload = Body},
        amqp_channel:cast(Channel, #'basic.publish'{routing_key = ?QUEUE}, Message)
    end,
    io:format("~s~n", [json:encode(run(Operation, Channel, Publish, InFlight, Amount))]),
    halt(0).

run(<<"enqueue">>, _, Publish, InFlight, Seconds) ->
    {_, End} = Window = window(Seconds),
    timed_report(Window, enqueue(Publish, InFlight, fun(_) -> now_ns() < End end));
run(<<"fill">>, _, Publish, InFlight, Count) ->
    Began = now_ns(),
    Count = length(enqueue(Publish, InFlight, fun(Number) -> Number =< Count end)),
    report({Began, now_ns()}, Count);
run(<<"cycle">>, Channel, Publish, InFlight, Seconds) ->
    {_, End} = Window = window(Seconds),
    subscribe(Channel, InFlight),
    [Publish() || _ <- lists:seq(1, InFlight)],
    timed_report(Window, consume(Channel, fun(_) -> Publish(), now_ns() < End end, 1, []));
run(<<"drain">>, Channel, _, InFlight, Count) ->
    Began = now_ns(),
    subscribe(Channel, InFlight),
    Count = length(consume(Channel, fun(Received) -> Received < Count end, 1, [])),
    report({Began, now_ns()}, Count).

%% Publishes while MayPublish accepts the next message's number. Returns when each message was sent and confirmed.
enqueue(Publish, InFlight, MayPublish) -> enqueue(Publish, InFlight, MayPublish, 1, gb_trees:empty(), []).

enqueue(Publish, InFlight, MayPublish, Number, Open, Done) ->
    case {gb_trees:size(Open) < InFlight andalso MayPublish(Number), gb_trees:is_empty(Open)} of
        {true, _} ->
            Sent = now_ns(),
            Publish(),
            enqueue(Publish, InFlight, MayPublish, Number + 1, gb_trees:insert(Number, Sent, Open), Done);
        {false, true} ->
            Done;
        {false, false} ->
            receive
                #'basic.ack'{delivery_tag = Tag, multiple = Multiple} ->
                    {Rest, More} = confirm(Tag, Multiple, Open, Done),
                    enqueue(Publish, InFlight, MayPublish, Number, Rest, More);
                #'basic.nack'{} -> error(rejected)
            after ?PATIENCE -> error(no_confirmation)
            end
    end.

confirm(Tag, false, Open, Done) ->
    {Sent, Rest} = gb_trees:take(Tag, Open),
    {Rest, [{Sent, now_ns()} | Done]};
confirm(Tag, true, Open, Done) ->
    case gb_trees:is_empty(Open) orelse gb_trees:take_smallest(Open) of
        {Number, Sent, Rest} when Number =< Tag -> confirm(Tag, true, Rest, [{Sent, now_ns()} | Done]);
        _ -> {Open, Done}
    end.

subscribe(Channel, Prefetch) ->
    #'basic.qos_ok'{} = amqp_channel:call(Channel, #'basic.qos'{prefetch_count = Prefetch}),
    #'basic.consume_ok'{} = amqp_channel:subscribe(Channel, #'basic.consume'{queue = ?QUEUE}, self()).

%% Acknowledges messages until Continues rejects their count. Returns when each message was sent and received.
consume(Channel, Continues, Count, Done) ->
    receive
        {#'basic.deliver'{delivery_tag = Tag}, #amqp_msg{payload = <<Sent:64/signed, _/binary>>}} ->
            amqp_channel:cast(Channel, #'basic.ack'{delivery_tag = Tag}),
            More = [{Sent, now_ns()} | Done],
            case Continues(Count) of
                true -> consume(Channel, Continues, Count + 1, More);
                false -> More
            end;
        #'basic.nack'{} -> error(rejected);
        _ -> consume(Channel, Continues, Count, Done)
    after ?PATIENCE -> error(no_delivery)
    end.

%% The measured time begins after a warm-up of one second.
window(Seconds) ->
    Began = now_ns() + 1000000000,
    {Began, Began + round(Seconds * 1.0e9)}.

timed_report({Began, End} = Window, Times) ->
    Latencies = lists:sort([Ended - Sent || {Sent, Ended} <- Times, Ended >= Began, Ended < End]),
    Count = length(Latencies),
    Share = fun(_, Part) -> lists:nth(1 + trunc(Part * (Count - 1)), Latencies) / 1.0e6 end,
    (report(Window, Count))#{latency_ms => maps:map(Share, #{p50 => 0.5, p99 => 0.99, p999 => 0.999, max => 1})}.

report({Began, End}, Count) ->
    Seconds = (End - Began) / 1.0e9,
    #{began => Began, seconds => Seconds, operations => Count, throughput => Count / Seconds}.

now_ns() -> os:system_time(nanosecond).
