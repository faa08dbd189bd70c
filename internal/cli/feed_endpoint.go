package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/post"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

func (c *commands) endpoint() *cobra.Command {
	cmd := &cobra.Command{
		Use: "endpoint", Short: "Post the entries of a key to URLs",
		Long: "An endpoint is a URL to which the server posts the entries of a key. Without ENDPOINT, its name is default.",
		RunE: needsCommand("set, list, replay, skip, pause, resume or remove"),
	}
	replay := c.steerEndpoint(operations.ReplayEndpoint, "replay", "Deliver entries again")
	replay.Flags().String("after", "", "continue after this `id`, or at the end for now (default: at the oldest entry)")
	remove := endpointCommand(operations.RemoveEndpoint, "remove", "Remove an endpoint with its secrets", func(cmd *cobra.Command, r operations.Request) error {
		_, err := c.exchange(cmd.Context(), r)
		return c.printDone(err, map[string]any{"removed": true})
	})
	cmd.AddCommand(c.setEndpoint(), replay, remove,
		c.steerEndpoint(operations.SkipInEndpoint, "skip", "Make a dead letter of the entry at which an endpoint fails"),
		c.steerEndpoints(operations.PauseEndpoint, "pause", "Pause the deliveries"),
		c.steerEndpoints(operations.ResumeEndpoint, "resume", "Switch an endpoint on, and try it at once"),
		&cobra.Command{Use: "list NAME KEY", Short: "List the endpoints of a key", Args: positional(2, "NAME", "KEY"), RunE: c.listEndpoints})
	return cmd
}

func endpointCommand(row *operations.Row, verb, short string, run func(cmd *cobra.Command, r operations.Request) error) *cobra.Command {
	return &cobra.Command{
		Use: verb + " NAME KEY [ENDPOINT]", Short: short, Args: positional(2, "NAME", "KEY", "ENDPOINT"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			return run(cmd, row.At(append(arguments, "default")[:3]...))
		},
	}
}

func (c *commands) steerEndpoint(row *operations.Row, verb, short string) *cobra.Command {
	return endpointCommand(row, verb, short, func(cmd *cobra.Command, r operations.Request) error {
		if after, _ := cmd.Flags().GetString("after"); after != "" { // empty without the flag
			r.Body, _ = json.Marshal(map[string]string{"after": after}) // texts have a JSON form
		} else if cmd.Flags().Changed("after") {
			return usagef("--after is empty: give an id, or 0 for all kept entries")
		}
		e, err := printTable(c, cmd, r, printEndpoint)
		if err == nil && !c.json && verb != "pause" && e.State != answer.EndpointActive && e.State != answer.EndpointFailing {
			fmt.Fprintf(c.process.Stderr, "the endpoint is %s: it posts nothing until holdfast feed endpoint resume\n", e.State)
		}
		return err
	})
}

// steerEndpoints is steerEndpoint with --state.
func (c *commands) steerEndpoints(row *operations.Row, verb, short string) *cobra.Command {
	cmd := c.steerEndpoint(row, verb, short)
	one := cmd.RunE
	state := cmd.Flags().String("state", "", "all endpoints of the feed in this `state`: active, failing, paused, off, restored or missed")
	cmd.Use = verb + " NAME [KEY [ENDPOINT]]"
	cmd.Args = positional(1, "NAME", "KEY", "ENDPOINT")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		switch {
		case (*state == "") == (len(arguments) == 1):
			return usagef("want either KEY or --state")
		case *state == "":
			return one(cmd, arguments)
		}
		return c.steerByState(cmd.Context(), row, verb, arguments[0], *state)
	}
	return cmd
}

func (c *commands) steerByState(ctx context.Context, row *operations.Row, verb, feed, state string) error {
	query, done := url.Values{"state": {state}}, 0
	for {
		var page feedPage
		if err := c.getJSON(ctx, operations.ListFeedKeys.At(feed).WithQuery(query), &page); err != nil {
			return err
		}

		for _, k := range page.Keys {
			for _, e := range slices.DeleteFunc(k.Endpoints, func(e answer.Endpoint) bool { return !isSteered(e, state) }) {
				if _, err := c.exchange(ctx, row.At(feed, k.Key, e.Name)); err != nil {
					return &advisedError{err, fmt.Sprintf("stopped at key %q after %d endpoints: repeat the command for the rest", k.Key, done)}
				}
				done++
			}
		}

		if !c.json {
			fmt.Fprintf(c.process.Stderr, "endpoints %sd: %d\n", verb, done)
		}
		if page.Next == "" {
			return c.printDone(nil, map[string]any{"done": done})
		}
		query.Set("after", page.Next)
	}
}

// isSteered reports whether --state selects an endpoint. Clearing missed entries must not switch a halted one on.
func isSteered(e answer.Endpoint, state string) bool {
	if state == answer.EndpointMissed && e.State != answer.EndpointActive && e.State != answer.EndpointFailing {
		return false
	}
	return e.Matches(state)
}

func (c *commands) getJSON(ctx context.Context, r operations.Request, into any) error {
	body, err := c.exchange(ctx, r)
	if err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

func (c *commands) listEndpoints(cmd *cobra.Command, arguments []string) error {
	r := operations.ListEndpoints.At(arguments[0], arguments[1])
	_, err := printTable(c, cmd, r, func(to io.Writer, k *answer.FeedKey) { printEndpoints(to, k.Endpoints...) })
	return err
}

func printEndpoint(to io.Writer, e *answer.Endpoint) { printEndpoints(to, *e) }

func printEndpoints(to io.Writer, list ...answer.Endpoint) {
	fmt.Fprintln(to, "ENDPOINT\tSIGNED\tHOST\tSTATE\tAFTER\tLAG\tMISSED\tNEXT ATTEMPT\tPROBLEM")
	for _, e := range list {
		fmt.Fprintf(to, "%s\t%t\t%s\t%s\t%s\t%d\t%d\t%s\t%s\n", e.Name, e.Signed, printable(withReceipt(e.URL, e.Receipt)), e.State, e.After, e.Lag, e.Missed, cmp.Or(clock(e.NextAttempt), "-"), cmp.Or(reason(e.Problem), "-"))
	}
}

func printEndpointsOff(to io.Writer, keys map[string]int) {
	for _, name := range slices.Sorted(maps.Keys(keys)) {
		fmt.Fprintf(to, "\nkeys with an endpoint that is switched off: %d; see holdfast feed list %s --state off\n", keys[name], name)
	}
}

func printEndpointsRestored(to io.Writer, endpoints map[string]int) {
	for _, name := range slices.Sorted(maps.Keys(endpoints)) {
		fmt.Fprintf(to, "\nendpoints that a restore has halted: %d; run holdfast feed endpoint resume %s --state restored\n", endpoints[name], name)
	}
}

func printEndpointsIn(to io.Writer, state string, endpoints map[string]int) {
	for _, name := range slices.Sorted(maps.Keys(endpoints)) {
		fmt.Fprintf(to, "\nendpoints that are %s: %d; see holdfast feed list %s --state %[1]s\n", state, endpoints[name], name)
	}
}

func printEntriesMissed(to io.Writer, entries map[string]int) {
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		fmt.Fprintf(to, "\nentries that endpoints have missed: %d; see holdfast feed list %s --state missed\n", entries[name], name)
	}
}

func (c *commands) setEndpoint() *cobra.Command {
	var address, after, receipt string
	var generate bool
	cmd := endpointCommand(operations.SetEndpoint, "set", "Add an endpoint, or replace its URL or secrets and switch it on", func(cmd *cobra.Command, r operations.Request) error {
		if address == "" {
			return usagef("--url is missing: give the URL that gets the entries")
		}
		if err := checkReceiptFlag(cmd, receipt); err != nil {
			return err
		}
		s, err := c.endpointSecrets(cmd, generate)
		if err != nil {
			return err
		}

		members := map[string]string{"url": address, "after": after, "secret": s.Secret, "old_secret": s.OldSecret}
		if receipt != "" {
			members["receipt"] = receipt
		}
		r.Body, _ = json.Marshal(members) // texts have a JSON form
		if !generate {
			_, err = printTable(c, cmd, r, printEndpoint)
			return err
		}

		line := []byte(s.Secret)
		if c.json {
			line = fmt.Appendf(nil, `{"secret":%q}`, s.Secret)
		}

		// The secret is printed before it is sent, so that the caller has each secret that is set.
		if err := c.print(line); err != nil {
			return fmt.Errorf("print the secret: %w; the endpoint is unchanged", err)
		}
		_, err = c.exchange(cmd.Context(), r)
		return err
	})

	cmd.Example = "  holdfast feed endpoint set events acme --url https://acme.example/hook --generate-secret > acme.secret"
	flags := cmd.Flags()
	flags.StringVar(&address, "url", "", "post each entry to this `URL`")
	flags.StringVar(&after, "after", "", "continue after this `id`; 0: at the oldest entry (default: at its position, or at the end if it is new)")
	flags.String("secret-file", "", "sign the posts with the secret in this `file`; a second line has the old one during a rotation")
	flags.String("secret-env", "", "like --secret-file, from the environment variable with this `name`")
	flags.BoolVar(&generate, "generate-secret", false, "sign with a new secret, and print only that; a given secret becomes the old one")
	flags.Bool("unsigned", false, "do not sign the posts")
	flags.StringVar(&receipt, "receipt", "", receiptHelp)
	return cmd
}

const receiptHelp = "`required`: a 2xx counts only with the webhook-id in its header Webhook-Receipt; none: any 2xx (default: as before, or none)"

// checkReceiptFlag also refuses an empty value, which an unset variable of a shell gives.
func checkReceiptFlag(cmd *cobra.Command, receipt string) error {
	if cmd.Flags().Changed("receipt") && receipt != post.ReceiptRequired && receipt != post.ReceiptNone {
		return usagef("--receipt is %.32q: want %s or %s", receipt, post.ReceiptRequired, post.ReceiptNone)
	}
	return nil
}

// withReceipt returns the host of a receiver with its setting for receipts.
func withReceipt(host, receipt string) string {
	if receipt == "" {
		return host
	}
	return host + " (receipt " + receipt + ")"
}

// endpointSecrets wants a choice for a new endpoint, so that none is unsigned by mistake. Others keep their secrets.
func (c *commands) endpointSecrets(cmd *cobra.Command, generate bool) (s topic.Secrets, err error) {
	given := changedFlags(cmd, "secret-file", "secret-env")
	switch unsigned, _ := cmd.Flags().GetBool("unsigned"); {
	case !unsigned && !generate && len(given) == 0:
		var k answer.FeedKey
		argument := cmd.Flags().Arg
		err = c.getJSON(cmd.Context(), operations.ListEndpoints.At(argument(0), argument(1)), &k)
		if err != nil || slices.ContainsFunc(k.Endpoints, func(e answer.Endpoint) bool { return e.Name == cmp.Or(argument(2), "default") }) {
			return s, err
		}
		fallthrough
	case len(given) > 1 || unsigned == (generate || len(given) > 0):
		return s, usagef("want one of --secret-file, --secret-env, --generate-secret and --unsigned")
	case unsigned:
		s.Secret = "none"
	case given.Has("secret-file"):
		err = readSigningSecrets(given.Get("secret-file"), &s)
	case given.Has("secret-env"):
		secrets := strings.Fields(c.process.Getenv(given.Get("secret-env")))
		if len(secrets) == 0 || len(secrets) > 2 { // the error omits the name, which may be a secret
			return s, usagef("the variable of --secret-env has %d secrets: name an exported one with one or two", len(secrets))
		}
		s.Secret, s.OldSecret = secrets[0], strings.Join(secrets[1:], "")
	}

	if generate {
		var key [32]byte
		_, _ = rand.Read(key[:]) // never fails
		s.OldSecret = s.Secret
		s.Secret = "whsec_" + base64.StdEncoding.EncodeToString(key[:])
	}
	return s, err
}
