%% One of the three nodes: Ra's default system with its default settings.
-module(bench_node).

-export([main/0]).

%% The only plain argument is the data directory.
main() ->
    [Directory] = init:get_plain_arguments(),
    {ok, _} = ra:start_in(Directory),
    io:format("ready ~s~n", [node()]).
