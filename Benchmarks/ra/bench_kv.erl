%% A key-value machine for Ra. It counts its puts, so that a client can check that none is lost or applied twice.
-module(bench_kv).
-behaviour(ra_machine).

-export([init/1, apply/3, summary/1]).

-record(state, {values = #{} :: #{binary() => binary()},
                puts = 0 :: non_neg_integer(),
                %% After so many puts Ra may take a snapshot and drop the log before it.
                release_every :: pos_integer()}).

init(#{release_every := Every}) -> #state{release_every = Every}.

apply(#{index := Index}, {put, Key, Value}, #state{values = Values, puts = Puts, release_every = Every} = Before) ->
    After = Before#state{values = Values#{Key => Value}, puts = Puts + 1},
    case (Puts + 1) rem Every of
        0 -> {After, Index, [{release_cursor, Index, After}]};
        _ -> {After, Index}
    end;
%% Ra has commands of its own, such as the change of a machine's version.
apply(_Meta, _Command, State) ->
    {State, ok}.

%% The number of puts, and a hash of all keys and values.
summary(#state{values = Values, puts = Puts}) -> {Puts, erlang:phash2(Values)}.
