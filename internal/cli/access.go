package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/host/raft"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/base/login"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/server"
)

// connectionFlags are the flags of the commands that send requests.
var connectionFlags = []string{"server", "timeout", "token", "token-file", "tls-ca", "client-cert", "client-key", "reason"}

type commandsKey struct{}

// addLogin adds the flags for credentials, and sets c.login, c.http and c.conn before each command.
func (c *commands) addLogin(root *cobra.Command) {
	var flags login.Flags
	root.PersistentFlags().AddGoFlagSet(flagSet(flags.Register))
	reason := root.PersistentFlags().String("reason", "", "`text` for the server's audit log and the history of a run")
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) (err error) {
		if err = c.checkUnread(cmd); err != nil {
			return err
		}
		if c.login, err = flags.Login(c.process.Getenv); err != nil {
			return err
		}
		c.login.Reason = *reason
		c.parsed, c.server, c.http = true, c.login.Addresses(c.server), c.login.Client()
		c.connect()
		cmd.SetContext(context.WithValue(cmd.Context(), commandsKey{}, c))
		return c.startTimeout(cmd)
	}
}

func flagSet(register func(*flag.FlagSet)) *flag.FlagSet {
	set := new(flag.FlagSet)
	register(set)
	return set
}

// Connection returns the addresses of --server and a client with the credentials, for a running
// extra command of Run.
func Connection(cmd *cobra.Command) (addresses string, client *http.Client) {
	c := cmd.Context().Value(commandsKey{}).(*commands)
	return c.server, c.http
}

func (c *commands) whoami() *cobra.Command {
	return &cobra.Command{
		Use: "whoami", Short: "Print the name and the role that the server gives to these credentials", Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			body, err := c.exchange(cmd.Context(), operations.WhoAmI.At())
			var caller answer.Caller
			switch {
			case err != nil:
				return err
			case json.Unmarshal(body, &caller) != nil || caller.Role == "":
				return fmt.Errorf("the server's answer is not a caller: %.100q", body)
			case c.json:
				return c.printValue(caller)
			case caller.Name == "":
				return c.print([]byte("the server has no login: every caller may do everything"))
			}
			return c.print(fmt.Appendf(nil, "%s has the role %s for %s", caller.Name, caller.Role, limitsText(caller.Only, caller.Prefix)))
		},
	}
}

func limitsText(only []string, prefix string) string {
	text := cmp.Or(strings.Join(only, ","), "everything")
	if prefix != "" {
		text += fmt.Sprintf(" with the prefix %q", prefix)
	}
	return text
}

func (c *commands) token() *cobra.Command {
	cmd := &cobra.Command{
		Use: "token", Short: "Add, list and remove the tokens of a server", Args: positional(0),
		Long: "Add, list and remove the tokens in the file that a server has as --tokens. The server\n" +
			"picks up changes immediately.",
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	file := cmd.PersistentFlags().String("tokens", "", "`file` with the hashes of the tokens (required)")
	cmd.AddCommand(c.addToken(file), &cobra.Command{
		Use: "list", Short: "List names, roles and limits", Args: positional(0),
		RunE: func(*cobra.Command, []string) error { return c.listTokens(*file) },
	}, &cobra.Command{
		Use: "remove NAME", Short: "Revoke a token; its streams and sessions end", Args: positional(1, "NAME"),
		RunE: func(_ *cobra.Command, arguments []string) error {
			if err := access.RemoveToken(*file, arguments[0]); err != nil {
				return err
			}
			if c.json {
				return c.printValue(map[string]string{"name": arguments[0]})
			}
			return c.print([]byte(arguments[0] + " was removed"))
		},
	})
	for _, below := range cmd.Commands() {
		below.PreRunE = func(*cobra.Command, []string) error {
			if *file == "" {
				return usagef("--tokens is missing: it names the file")
			}
			return nil
		}
	}
	return cmd
}

// tokenLine has the flags of the command "token add".
type tokenLine struct {
	role, prefix                    string
	cancels, views, feeds           []string
	kinds, handlers, topics, events []string
	metrics, certificate            bool
	expires                         time.Duration
}

func (c *commands) addToken(file *string) *cobra.Command {
	var l tokenLine
	cmd := &cobra.Command{
		Use: "add NAME --role call|operate|worker --tokens FILE", Short: "Print a new token, and store its hash", Args: positional(1, "NAME"),
		Example: "  holdfast token add ada --role operate --tokens tokens\n" +
			"  holdfast token add shop --role call --kind cart --handler order/run --tokens tokens",
		RunE: func(cmd *cobra.Command, arguments []string) error {
			if l.expires <= 0 && cmd.Flags().Changed("expires") {
				return usagef("--expires is %v: want a time above zero, or leave the flag out for a token that never expires", l.expires)
			}
			entry, err := l.entry(arguments[0])
			if err != nil {
				return usagef("%v", err)
			}
			switch token, err := access.AddToken(*file, entry); {
			case err != nil:
				return err
			case c.json:
				return c.printValue(map[string]string{"name": entry.Name, "token": token})
			default:
				return c.print([]byte(cmp.Or(token, "certificates of "+entry.Name+" have the role "+l.role)))
			}
		},
	}
	f := cmd.Flags()
	f.Var(spelling.NewFolded(&l.role, ""), "role", "`role`: call, operate or worker (required)")
	f.StringArrayVar(&l.kinds, "kind", nil, "limit the token to this `kind` of entities or workflows; limits may be repeated, and add up")
	f.StringArrayVar(&l.handlers, "handler", nil, "limit it to `KIND/HANDLER`; a HANDLER alone narrows each --kind")
	f.StringArrayVar(&l.cancels, "cancel", nil, "add the limit `WORKFLOW`/cancel, with which the role call cancels its runs")
	f.StringVar(&l.prefix, "prefix", "", "narrow it to the keys and ids that begin with this `text`, which ends with a separator or *")
	f.StringArrayVar(&l.topics, "topic", nil, "limit it to a topic: `NAME`, NAME/publish or NAME/read")
	f.StringArrayVar(&l.feeds, "feed", nil, "limit it to a feed: `NAME`, NAME/read or NAME/append; with NAME/endpoints the role call manages endpoints")
	f.StringArrayVar(&l.events, "event", nil, "limit it to raising the event with this `name`")
	f.StringArrayVar(&l.views, "view", nil, "limit it to the view with this `name`; --prefix narrows its groups")
	f.BoolVar(&l.metrics, "metrics", false, "limit it to /metrics and /v1/demand")
	f.DurationVar(&l.expires, "expires", 0, "time after which the token is invalid, such as 720h (default never)")
	f.BoolVar(&l.certificate, "certificate", false, "create no token, but give the role to client certificates with the common name NAME")
	return cmd
}

func (l *tokenLine) entry(name string) (access.Entry, error) {
	prefix, err := parsePrefix(l.prefix)
	if err != nil {
		return access.Entry{}, err
	}
	e := access.Entry{Name: name, Grant: access.Grant{Role: access.Role(l.role), Prefix: prefix}, Certificate: l.certificate}
	add := func(prefix string, names []string, suffix string) {
		for _, name := range names {
			e.Only = append(e.Only, prefix+name+suffix)
		}
	}
	whole := slices.Clone(l.kinds)
	for _, handler := range l.handlers {
		switch kind, _, named := strings.Cut(handler, "/"); {
		case named:
			e.Only, whole = append(e.Only, handler), slices.DeleteFunc(whole, func(other string) bool { return other == kind })
		case len(l.kinds) == 0:
			return e, fmt.Errorf("--handler is %q, want KIND/HANDLER, or --kind with it", handler)
		default:
			whole = nil
			add("", l.kinds, "/"+handler)
		}
	}
	add("", whole, "")
	add("", l.cancels, "/cancel")
	add(access.TopicPrefix, l.topics, "")
	add(access.FeedPrefix, l.feeds, "")
	add(access.EventPrefix, l.events, "")
	add(access.ViewPrefix, l.views, "")
	if l.metrics {
		e.Only = append(e.Only, access.Metrics)
	}
	if l.expires > 0 {
		e.Expires = time.Now().Add(l.expires).UTC().Round(time.Millisecond)
	}
	return e, e.Validate()
}

// parsePrefix returns the prefix for the text of --prefix. A prefix that ends within a word also opens the keys of
// tenants with longer names, so it needs a wildcard.
func parsePrefix(text string) (string, error) {
	if prefix, found := strings.CutSuffix(text, "*"); found && prefix != "" {
		return prefix, nil
	}
	if last, _ := utf8.DecodeLastRuneInString(text); unicode.In(last, unicode.Letter, unicode.Mark, unicode.Number) {
		return "", fmt.Errorf("--prefix %q also matches keys such as %q: end it with a separator, as in %q, or write '%s*' to match those too",
			text, text+"2", text+"/", text)
	}
	return text, nil
}

func (c *commands) listTokens(file string) error {
	entries, err := access.ReadTokens(file)
	if err != nil {
		return err
	}
	if c.json {
		for _, e := range entries {
			e.SHA256 = ""
			err = cmp.Or(err, c.printValue(e))
		}
		return err
	}
	var text bytes.Buffer
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "NAME\tLOGIN\tROLE\tFOR\tEXPIRES")
	for _, e := range entries {
		by, expires := "token", "never"
		if e.Certificate {
			by = "certificate"
		}
		if !e.Expires.IsZero() {
			expires = e.Expires.Format(time.RFC3339)
		}
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\n", e.Name, by, e.Role, limitsText(e.Only, e.Prefix), expires)
	}
	_ = table.Flush() // writes to memory
	return c.print(text.Bytes())
}

func (c *commands) replicaKey() *cobra.Command {
	cmd := &cobra.Command{Use: "key", Short: "Print the public key of the replica in a directory; create it if there is none", Args: positional(0)}
	dir := cmd.Flags().String("data", server.DataDirDefault, "`directory` of the replica")
	cmd.RunE = func(*cobra.Command, []string) error {
		key, err := raft.Key(*dir)
		switch {
		case err != nil:
			return err
		case c.json:
			return c.printValue(map[string]string{"key": key})
		}
		return c.print([]byte(key))
	}
	return local(cmd)
}
