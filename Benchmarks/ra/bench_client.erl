%% Starts clusters on the nodes and puts in a closed loop: each answer is followed by the next put to the same cluster.
%% The only plain argument is the plan as JSON, and the last line that it prints is the report as JSON.
-module(bench_client).

-export([main/0]).

%% How many milliseconds anything may take before the run fails.
-define(PATIENCE, 60000).
%% How many clusters are started or checked at a time.
-define(WORKERS, 12).

%% A lane is a process with its share of the puts in flight. Times are microseconds of Erlang's monotonic clock.
-record(lane, {keys :: tuple(),
               value :: binary(),
               from :: integer(),
               until :: integer(),
               first_key :: non_neg_integer(),
               correlation = 0 :: non_neg_integer(),
               %% When each open put was sent, by its correlation.
               open = #{} :: #{non_neg_integer() => integer()},
               %% How many puts were sent to each leader. When none is open, all of them are acknowledged.
               sent = #{} :: #{ra:server_id() => pos_integer()},
               %% 32 bits for each put that was answered in the measured time. A list would burden the collector.
               latencies = <<>> :: binary()}).

main() ->
    try
        [Plan] = init:get_plain_arguments(),
        io:format("~s~n", [json:encode(run(json:decode(list_to_binary(Plan))))]),
        halt(0)
    catch
        Class:Reason:Stack ->
            io:format(standard_error, "~p: ~P~n~P~n", [Class, Reason, 30, Stack, 30]),
            halt(1)
    end.

run(#{<<"nodes">> := Names, <<"clusters">> := Count, <<"release_every">> := Every} = Plan) ->
    Nodes = [binary_to_atom(Name) || Name <- Names],
    [true = net_kernel:connect_node(Node) || Node <- Nodes],
    [true = erpc:call(One, net_kernel, connect_node, [Other]) || One <- Nodes, Other <- Nodes, One < Other],
    %% The nodes lead in turn.
    Leaders = [{list_to_atom("bench-" ++ integer_to_list(Number + 1)), lists:nth(Number rem length(Nodes) + 1, Nodes)}
               || Number <- lists:seq(0, Count - 1)],
    for_each(fun(Leader) -> start_cluster(Leader, Nodes, Every) end, Leaders),
    {Began, Lanes} = load(Leaders, Plan),
    Sent = lists:foldl(fun(#lane{sent = Own}, All) -> maps:merge_with(fun(_, A, B) -> A + B end, Own, All) end,
                       #{}, Lanes),
    for_each(fun(Leader) -> check(Leader, Nodes, maps:get(Leader, Sent)) end, Leaders),
    Latencies = lists:sort([Latency || #lane{latencies = Own} <- Lanes, <<Latency:32>> <= Own]),
    Latencies =/= [] orelse error(no_put_was_answered_in_the_measured_time),
    #{began => Began,
      operations => length(Latencies),
      verified => lists:sum(maps:values(Sent)),
      leaders => [length([Name || {Name, Place} <- Leaders, Place =:= Node]) || Node <- Nodes],
      latency_ms => percentiles(list_to_tuple(Latencies))}.

%% Ra has the member campaign that is on the node where the cluster is started.
start_cluster({Name, Place} = Leader, Nodes, Every) ->
    Machine = {module, bench_kv, #{release_every => Every}},
    Members = [{Name, Node} || Node <- Nodes],
    {ok, _, []} = erpc:call(Place, ra, start_cluster, [default, Name, Machine, Members], ?PATIENCE),
    case ra:members(Leader, ?PATIENCE) of
        {ok, _, Leader} -> ok;
        {ok, _, _} -> ra:transfer_leadership(Leader, Leader)
    end,
    await(fun() -> element(3, ra:consistent_query(Leader, fun bench_kv:summary/1, ?PATIENCE)) end, Leader).

%% Returns when the measured time began, in nanoseconds of the system's clock, and the lanes as they ended.
load(Leaders, #{<<"in_flight">> := InFlight, <<"lanes">> := Lanes, <<"keys">> := AllKeys, <<"value_size">> := Size,
                <<"warm_up">> := WarmUp, <<"seconds">> := Seconds}) ->
    Count = length(Leaders),
    Keys = list_to_tuple([<<"bench/", (integer_to_binary(Number))/binary>>
                          || Number <- lists:seq(0, max(1, AllKeys div Count) - 1)]),
    Value = rand:bytes(Size),
    %% Each cluster belongs to one lane, unless there are fewer clusters than lanes.
    LaneOf = fun(Slot) when Count >= Lanes -> Slot rem Count rem Lanes;
                (Slot) -> Slot rem Lanes
             end,
    Shares = maps:groups_from_list(LaneOf, fun(Slot) -> lists:nth(Slot rem Count + 1, Leaders) end,
                                   lists:seq(0, InFlight - 1)),
    Began = os:system_time(nanosecond) + round(WarmUp * 1.0e9),
    From = microseconds() + round(WarmUp * 1.0e6),
    Empty = #lane{keys = Keys, value = Value, from = From, until = From + round(Seconds * 1.0e6), first_key = 0},
    Run = fun({Number, Share}) ->
                  Lane = Empty#lane{first_key = tuple_size(Keys) div Lanes * Number},
                  loop(lists:foldl(fun send/2, Lane, Share))
          end,
    {Began, in_parallel(Run, maps:to_list(Shares))}.

send(Leader, #lane{keys = Keys, correlation = Correlation, open = Open, sent = Sent} = Lane) ->
    Before = maps:get(Leader, Sent, 0),
    Key = element((Lane#lane.first_key + Before) rem tuple_size(Keys) + 1, Keys),
    Now = microseconds(),
    ok = ra:pipeline_command(Leader, {put, Key, Lane#lane.value}, Correlation, low),
    Lane#lane{correlation = Correlation + 1, open = Open#{Correlation => Now}, sent = Sent#{Leader => Before + 1}}.

%% A change of leader fails the run: Ra may lose open commands then, and the leaders would no longer be spread.
loop(#lane{open = Open} = Lane) when map_size(Open) =:= 0 ->
    Lane;
loop(#lane{sent = Sent} = Lane) ->
    receive
        {ra_event, Leader, {applied, Answers}} when is_map_key(Leader, Sent) ->
            Now = microseconds(),
            loop(lists:foldl(fun({Correlation, _}, Next) -> answered(Leader, Correlation, Now, Next) end,
                             Lane, Answers));
        {ra_event, Member, Event} ->
            error({leader_has_changed, Member, Event})
    after ?PATIENCE ->
        error({puts_without_answer, map_size(Lane#lane.open)})
    end.

answered(Leader, Correlation, Now, #lane{from = From, until = Until, latencies = Latencies} = Lane) ->
    {SentAt, Open} = maps:take(Correlation, Lane#lane.open),
    if
        Now >= Until -> Lane#lane{open = Open};
        Now >= From -> send(Leader, Lane#lane{open = Open, latencies = <<Latencies/binary, (Now - SentAt):32>>});
        true -> send(Leader, Lane#lane{open = Open})
    end.

%% The leader has applied exactly as many puts as were acknowledged, and every member reaches the same state.
check({Name, _} = Leader, Nodes, Acknowledged) ->
    {ok, {Applied, _} = Summary, _} = ra:consistent_query(Leader, fun bench_kv:summary/1, ?PATIENCE),
    Applied =:= Acknowledged orelse error({Name, {acknowledged, Acknowledged}, {applied, Applied}}),
    [await(fun() ->
                   {ok, {_, Own}, _} = ra:local_query({Name, Node}, fun bench_kv:summary/1, ?PATIENCE),
                   {Name, Node, Own}
           end, {Name, Node, Summary})
     || Node <- Nodes].

percentiles(Sorted) ->
    Count = tuple_size(Sorted),
    maps:map(fun(_, Part) -> element(min(Count, trunc(Part * Count) + 1), Sorted) / 1000 end,
             #{p50 => 0.5, p90 => 0.9, p99 => 0.99, p999 => 0.999, max => 1}).

%% Asks until the answer is the expected one.
await(Ask, Expected) -> await(Ask, Expected, microseconds() + ?PATIENCE * 1000).

await(Ask, Expected, Until) ->
    case Ask() of
        Expected ->
            ok;
        Found ->
            microseconds() < Until orelse error({{expected, Expected}, {found, Found}}),
            timer:sleep(20),
            await(Ask, Expected, Until)
    end.

for_each(Work, Items) ->
    Shares = maps:groups_from_list(fun({Place, _}) -> Place rem ?WORKERS end, fun({_, Item}) -> Item end,
                                   lists:enumerate(Items)),
    in_parallel(fun(Share) -> lists:foreach(Work, Share) end, maps:values(Shares)).

%% Gives each item a process, and returns the results in any order. The first failure is raised.
in_parallel(Work, Items) ->
    [spawn_monitor(fun() -> exit({done, Work(Item)}) end) || Item <- Items],
    [receive
         {'DOWN', _, process, _, {done, Result}} -> Result;
         {'DOWN', _, process, _, Reason} -> error(Reason)
     end || _ <- Items].

microseconds() -> erlang:monotonic_time(microsecond).
