package live

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/host"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/replica"
)

// Config configures a Node. Self, Peers and Dir are required.
type Config struct {
	// Self is the ID of this node.
	Self replica.ID
	// Peers has the addresses of the nodes, this one included. An address is HOST:PORT or
	// KEY@HOST:PORT, with the result of Key. Without a key, the first node that answers
	// there under the ID keeps it, so a peer beyond loopback needs one. Context.Reach takes the same forms.
	Peers map[replica.ID]string
	// Insecure allows Peers beyond loopback without a key.
	Insecure bool
	// Nodes is the result of Context.Nodes; default the IDs of Peers without Clients.
	Nodes []replica.ID
	// Clients has the Peers that never become members, and may lie. Four messages of each may wait
	// for this node. A message above 128 KiB ends its connection.
	Clients []replica.ID
	// Introductions makes the node accept the peers of its peers. A system whose members
	// change needs it: a node that was down may not know the new leader. Leave it off if
	// nodes may lie.
	Introductions bool
	// DropStale drops the messages for a peer whose connection has been broken for over a second. It
	// suits a system that repeats its messages, such as raft. By default they wait for the peer.
	DropStale bool

	// Dir is the directory for the keys and the log. Start creates it.
	Dir string
	// Log replaces the log in Dir. It must accept frames of 4 MiB. The caller closes it.
	Log host.Log

	// Listener accepts the connections of peers; default one on the node's address. The
	// node closes it, also if Start fails.
	Listener net.Listener
	// Dial connects to a peer; default that of a net.Dialer.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Accept receives the streams that peers open with Node.Dial, each on a goroutine of its
	// own. The application closes them. By default they are closed at once.
	Accept func(from replica.ID, stream net.Conn)

	// Recording receives the stores at the start and each input, for a replay. If a write
	// fails, the recording ends with a warning and the node goes on.
	Recording io.Writer
	// Logger receives changes of connections and refusals; default slog.Default.
	Logger *slog.Logger

	silence time.Duration // default silenceMax
}

// Validate returns an error that names every invalid field.
func (c Config) Validate() error {
	var mistakes []error
	ids := slices.Sorted(maps.Keys(c.Peers))
	if !slices.Contains(ids, c.Self) {
		mistakes = append(mistakes, fmt.Errorf("Self is %v: it must be one of the Peers %v", c.Self, ids))
	}
	for _, id := range ids {
		if _, _, err := splitAddress(c.Peers[id]); err != nil {
			mistakes = append(mistakes, fmt.Errorf("Peers has for %v an %w", id, err))
		}
	}
	for _, id := range ids {
		if id != c.Self && !c.Insecure && lacksKey(c.Peers[id]) {
			mistakes = append(mistakes, fmt.Errorf("the peer %s is beyond loopback and needs its key: "+
				"write KEY@HOST:PORT with the result of live.Key, or set Config.Insecure", c.Peers[id]))
		}
	}
	if slices.Contains(ids, 0) {
		mistakes = append(mistakes, errors.New("Peers has the ID 0: IDs begin at 1"))
	}
	for _, id := range c.Clients {
		if c.Peers[id] == "" || slices.Contains(c.Nodes, id) {
			mistakes = append(mistakes, fmt.Errorf("Config.Clients has %v: it must be one of the Peers, and none of the Nodes", id))
		}
	}
	if len(c.Clients) > 0 && c.Introductions {
		mistakes = append(mistakes, errors.New("Config.Clients could introduce other peers: turn Introductions off"))
	}
	if c.Dir == "" {
		mistakes = append(mistakes, errors.New("Dir is empty: set it to the node's directory"))
	}
	return errors.Join(mistakes...)
}

func (c Config) withDefaults() Config {
	c.silence = cmp.Or(c.silence, silenceMax)
	if c.Nodes == nil {
		c.Nodes = slices.DeleteFunc(slices.Sorted(maps.Keys(c.Peers)), c.isClient)
	}
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	if c.Accept == nil {
		c.Accept = func(_ replica.ID, stream net.Conn) { _ = stream.Close() }
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	c.Logger = c.Logger.With("node", c.Self)
	return c
}

func (c Config) isClient(id replica.ID) bool { return slices.Contains(c.Clients, id) }

// ParsePeers parses a list of addresses such as "a:7071,b:7071,4=d:7071". An address without
// a number has the ID after that of the previous one; the first has 1.
func ParsePeers(list string) (map[replica.ID]string, error) {
	peers := map[replica.ID]string{}
	var id replica.ID
	for address := range strings.SplitSeq(list, ",") {
		id++
		if number, rest, ok := strings.Cut(address, "="); ok {
			parsed, err := strconv.ParseUint(strings.TrimPrefix(number, "n"), 10, 32)
			if err != nil || parsed == 0 {
				return nil, fmt.Errorf("invalid ID %q: want a number from 1, as in 4=%s", number, rest)
			}
			id, address = replica.ID(parsed), rest
		}
		if _, _, err := splitAddress(address); err != nil {
			return nil, err
		}
		if peers[id] != "" {
			return nil, fmt.Errorf("%v has two addresses, %s and %s: give one of them another ID", id, peers[id], address)
		}
		peers[id] = address
	}
	return peers, nil
}

// CheckAddress returns an error unless an address is safe to give to a new member. Beyond loopback
// it needs a key, because the first process that answers there would otherwise take the ID.
func CheckAddress(address string) error {
	if _, _, err := splitAddress(address); err != nil || strings.ContainsAny(address, ",=") {
		return fmt.Errorf("invalid Address %q: want HOST:PORT or KEY@HOST:PORT", address)
	}
	if lacksKey(address) {
		return fmt.Errorf("%s is beyond loopback and needs its key: write KEY@HOST:PORT with the result of live --key", address)
	}
	return nil
}

// lacksKey reports whether a valid address is beyond loopback and has no key. The first process that answers
// there would take the ID.
func lacksKey(address string) bool {
	key, endpoint, err := splitAddress(address)
	return err == nil && key == "" && !login.IsLoopback(endpoint)
}

// splitAddress returns the key of an address, if it has one, and its HOST:PORT.
func splitAddress(address string) (key, endpoint string, err error) {
	key, endpoint, keyed := strings.Cut(address, "@")
	if !keyed {
		key, endpoint = "", address
	}
	public, keyErr := hex.DecodeString(key)
	if _, _, err := net.SplitHostPort(endpoint); err != nil || keyErr != nil || keyed && len(public) != ed25519.PublicKeySize {
		return "", "", fmt.Errorf("invalid address %q: want HOST:PORT, or KEY@HOST:PORT with a key of 64 digits", address)
	}
	return hex.EncodeToString(public), endpoint, nil
}
