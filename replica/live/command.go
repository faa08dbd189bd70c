package live

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/holdfast-io/holdfast/internal/base/excerpt"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/base/terminal"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/replica"
)

// Command runs a node from the flags of a command line until the context ends; --help prints
// them. Each line of the input is a request, and each line of the output a delivery, in JSON.
// The node goes on after the end of the input. A read that waits may outlive Command.
// An address beyond loopback needs its key, or the flag --insecure.
func Command[In, Out any](ctx context.Context, system replica.System[In, Out], args []string, input io.Reader, output io.Writer) error {
	output = terminal.NewWriter(output)
	config, record, err := parseFlags(args, output, slog.Default())
	if errors.Is(err, flag.ErrHelp) {
		return nil
	} else if err != nil {
		return err
	}
	if record != "" {
		file, err := os.OpenFile(record, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return fmt.Errorf("--record needs a new file for each start: %w", err)
		}
		defer func() {
			size, err := file.Seek(0, io.SeekCurrent)
			if file.Close() == nil && err == nil && size == 0 {
				_ = os.Remove(record) // the start has failed, and the next one needs the name
			}
		}()
		config.Recording = file
	}
	lines := json.NewEncoder(output)
	n, err := Start(system, config, func(out Out) {
		if err := lines.Encode(out); err != nil {
			config.withDefaults().Logger.Warn("delivery not printed", "error", err)
		}
	})
	if err != nil {
		return err
	}
	n.loop.config.Logger.Info("node started", "address", n.loop.config.Listener.Addr(), "dir", config.Dir)
	go n.askLines(ctx, input)
	select {
	case <-ctx.Done():
	case <-n.Done():
	}
	return n.Close()
}

// parseFlags returns flag.ErrHelp if it has printed all that the flags ask for.
func parseFlags(args []string, output io.Writer, logger *slog.Logger) (config Config, record string, err error) {
	flags := flag.NewFlagSet("live", flag.ContinueOnError)
	flags.SetOutput(excerpt.Writer{To: output})
	id := flags.Uint("id", 1, "`number` of this node in --peers")
	peers := flags.String("peers", "127.0.0.1:7071,127.0.0.1:7072,127.0.0.1:7073", "`addresses` of all nodes, each as [ID=][KEY@]HOST:PORT")
	flags.Func("nodes", "`IDs` of the nodes with which the system began, such as 1,2,3 (default those of --peers)", func(list string) (err error) {
		config.Nodes, err = parseNodes(list)
		return err
	})
	flags.Func("clients", "`IDs` of the peers that are only clients, whose messages are limited", func(list string) (err error) {
		config.Clients, err = parseNodes(list)
		return err
	})
	flags.BoolVar(&config.Introductions, "introductions", false, "accept the peers of peers, for members that change; not if nodes may lie")
	flags.StringVar(&config.Dir, "data", "", "`directory` of this node (default n1 for --id 1)")
	flags.StringVar(&record, "record", "", "write a recording to this `file`")
	printKey := flags.Bool("key", false, "print the key of this node, for --peers, and end")
	flags.BoolVar(&config.Insecure, "insecure", false, "allow addresses beyond loopback without a key")
	spelling.Flags(flags)
	spelling.RefuseEmpty(flags)
	if err := flags.Parse(args); err != nil {
		return config, "", err
	}
	if flags.NArg() > 0 {
		return config, "", fmt.Errorf("unexpected argument %q: see live --help", flags.Arg(0))
	}
	if config.Self = replica.ID(*id); config.Dir == "" {
		config.Dir = config.Self.String()
	}
	if *printKey {
		key, err := Key(config.Dir)
		if err != nil {
			return config, "", err
		}
		fmt.Fprintln(output, key)
		return config, "", flag.ErrHelp
	}
	if config.Peers, err = ParsePeers(*peers); err != nil {
		return config, "", err
	}
	if config.Peers[config.Self] == "" {
		return config, "", fmt.Errorf("--id %d has no address: add one to --peers %s", *id, *peers)
	}
	if err = checkKeys(config.Peers); err != nil && config.Insecure {
		logger.Warn("--insecure: nodes without a key in --peers are trusted at their first connection")
		err = nil
	}
	return config, record, err
}

// parseNodes sorts the IDs, so that all nodes have them in one order.
func parseNodes(list string) (nodes []replica.ID, err error) {
	for number := range strings.SplitSeq(list, ",") {
		id, err := strconv.ParseUint(strings.TrimPrefix(number, "n"), 10, 32)
		if err != nil || id == 0 || slices.Contains(nodes, replica.ID(id)) {
			return nil, fmt.Errorf("invalid ID %q: want distinct numbers from 1, as in 1,2,3", number)
		}
		nodes = append(nodes, replica.ID(id))
	}
	slices.Sort(nodes)
	return nodes, nil
}

// checkKeys returns an error if an address lacks its key. This node's address counts too, because all nodes
// get the same --peers.
func checkKeys(peers map[replica.ID]string) error {
	for _, id := range slices.Sorted(maps.Keys(peers)) {
		if lacksKey(peers[id]) {
			return fmt.Errorf("%s is beyond loopback and needs its key: write KEY@HOST:PORT with the result of live --key, or use --insecure", peers[id])
		}
	}
	return nil
}

func (n *Node[In]) askLines(ctx context.Context, input io.Reader) {
	if file, ok := input.(*os.File); !ok || !terminal.Is(file) {
		input = textfile.NewReader(input)
	}
	lines := bufio.NewScanner(input)
	lines.Buffer(nil, MessageBytesMax)
	for lines.Scan() {
		var request In
		decoder := json.NewDecoder(bytes.NewReader(lines.Bytes()))
		decoder.DisallowUnknownFields()
		switch err := decoder.Decode(&request); {
		case err == io.EOF: // an empty line
		case !utf8.Valid(lines.Bytes()):
			n.loop.config.Logger.Warn("request refused", "error", "the line is not UTF-8")
		case err != nil:
			form, _ := json.Marshal(new(In)) // only a hint
			n.loop.config.Logger.Warn("request refused", "error", excerpt.Of(err.Error()), "want", string(form))
		case n.Ask(ctx, request) != nil:
			return
		}
	}
	if err := lines.Err(); err != nil {
		n.loop.config.Logger.Warn("no more requests are read", "error", err)
	}
}
