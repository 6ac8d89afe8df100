%% Takes the place of epmd. A node's name ends in its port, as in n1-40123@127.0.0.1, so no daemon has to be asked.
-module(bench_ports).

-export([start_link/0, register_node/2, register_node/3, listen_port_please/2, port_please/2, port_please/3,
         address_please/3, names/1]).

-define(PROTOCOL_VERSION, 6).

start_link() -> ignore.

register_node(Name, Port) -> register_node(Name, Port, inet_tcp).

%% The number tells apart the lives of a node, and these have only one.
register_node(_Name, _Port, _Driver) -> {ok, 1}.

listen_port_please(Name, _Host) -> {ok, port(Name)}.

port_please(Name, Host) -> port_please(Name, Host, infinity).

port_please(Name, _Host, _Timeout) -> {port, port(Name), ?PROTOCOL_VERSION}.

address_please(_Name, _Host, _Family) -> {ok, {127, 0, 0, 1}}.

names(_Host) -> {error, address}.

port(Name) when is_atom(Name) ->
    port(atom_to_list(Name));
port(Name) ->
    [_, Port] = string:split(Name, "-", trailing),
    list_to_integer(Port).
