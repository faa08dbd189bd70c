package cli

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/textfile"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/program/topic"
)

// This file has the commands that change a topic.

func (c *commands) publishInTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use: "publish NAME JSON", Short: "Add an event to a topic", Args: positional(2, "NAME", "JSON"),
		Example: `  holdfast topic publish paid '{"Cents":500}' --subject ada`,
	}
	r := client.Request{Operation: client.Publish}
	cmd.Flags().StringVar(&r.Key, "subject", "", "`key` of the event")
	cmd.Flags().StringVar(&r.Handler, "type", "", "`type` of the event (default: the name of the topic)")
	cmd.Flags().StringVar(&r.IdempotencyKey, "idempotency-key", "", "a retry with the same `key` has no effect")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		body, err := c.input(arguments[1:])
		if err != nil {
			return err
		}
		r.Kind = arguments[0]
		r.Handler = cmp.Or(r.Handler, arguments[0])
		r.Body = body
		_, err = c.invoke(cmd.Context(), r)
		return c.printDone(err, map[string]any{"name": r.Kind, "published": true})
	}
	return cmd
}

func (c *commands) eraseInTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use: "erase NAME", Short: "Erase the events of a subject, with their dead letters", Args: positional(1, "NAME"),
		Long: "Erase the events of a subject, with their dead letters. Subscriptions and sinks that are behind skip them.\n" +
			"Receivers keep the events that they have.",
		Example: "  holdfast topic erase paid --subject ada --yes",
	}
	subject := cmd.Flags().String("subject", "", "`key` of the events")
	cmd.Flags().Bool("yes", false, "skip the confirmation prompt; required in scripts")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if *subject == "" {
			return usagef("--subject is missing: name the key of the events, or use holdfast topic delete for all")
		}
		if err := c.confirmLoss(cmd, fmt.Sprintf("the events of %q in topic %q", *subject, arguments[0])); err != nil {
			return err
		}

		reply, err := c.invoke(cmd.Context(), client.Request{Operation: client.EraseEvents, Kind: arguments[0], Key: *subject})
		var done answer.ErasedEvents
		if err == nil {
			err = json.Unmarshal(reply.Body, &done)
		}
		if err == nil && done == (answer.ErasedEvents{}) {
			err = c.checkTopic(cmd, arguments[0])
		}

		switch {
		case err != nil:
			return err
		case c.json:
			return c.printValue(done)
		}
		return c.print(fmt.Appendf(nil, "erased events: %d, dead letters: %d", done.Erased, done.DeadLetters))
	}
	return cmd
}

// confirmLoss returns an error unless the user agrees to remove events, with --yes or at a terminal.
func (c *commands) confirmLoss(cmd *cobra.Command, events string) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes {
		return nil
	}
	if c.json || !c.attended {
		return usagef("this removes %s for good: pass --yes", events)
	}
	fmt.Fprintf(c.process.Stdout, "Remove %s for good? [y/N] ", events)
	line, _ := bufio.NewReader(c.process.Stdin).ReadString('\n') // no answer means no
	line = strings.ToLower(strings.TrimSpace(line))
	if line != "y" && line != "yes" {
		return errors.New("nothing was removed: answer y, or pass --yes")
	}
	return nil
}

func (c *commands) deleteTopic() *cobra.Command {
	cmd := &cobra.Command{Use: "delete NAME", Short: "Delete all events of a topic; its subscriptions and its maximum age stay", Args: positional(1, "NAME")}
	cmd.Flags().Bool("yes", false, "skip the confirmation prompt; required in scripts")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if err := c.checkTopic(cmd, arguments[0]); err != nil {
			return err
		}
		if err := c.confirmLoss(cmd, fmt.Sprintf("all events of topic %q", arguments[0])); err != nil {
			return err
		}
		_, err := c.exchange(cmd.Context(), operations.DeleteTopic.At(arguments[0]))
		return c.printDone(err, map[string]any{"name": arguments[0], "deleted": true})
	}
	return cmd
}

func (c *commands) setTopic() *cobra.Command {
	cmd := &cobra.Command{
		Use: "set NAME", Short: "Set the maximum age of the events of a topic", Args: positional(1, "NAME"),
		Long:    "Set the maximum age of a topic's events. Older ones are erased as soon as no subscription needs them.",
		Example: "  holdfast topic set paid --max-age 30d",
	}
	age := cmd.Flags().Duration("max-age", 0, "erase events after this `duration`; 0: no limit")
	create := cmd.Flags().Bool("create", false, "create the topic if it does not exist yet")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if !cmd.Flags().Changed("max-age") {
			return usagef("--max-age is missing: give a duration such as 30d, or 0 for no limit")
		}
		if err := c.checkTopic(cmd, arguments[0]); err != nil && !*create {
			return &advisedError{err, "for a new topic, pass --create"}
		}
		body, _ := json.Marshal(answer.TopicSettings{MaxAge: age.String()}) // a text has a JSON form
		_, err := c.invoke(cmd.Context(), client.Request{Operation: client.SetTopic, Kind: arguments[0], Body: body})
		return c.printDone(err, map[string]any{"name": arguments[0], "max_age": age.String()})
	}
	return cmd
}

func (c *commands) subscribe() *cobra.Command {
	cmd := &cobra.Command{
		Use: "subscribe NAME SUBSCRIPTION", Short: "Deliver the events of a topic to a handler or a URL", Args: positional(2, "NAME", "SUBSCRIPTION"),
		Long: "Create a subscription, which starts with the next event, or replace its receiver and keep its position and secrets.",
		Example: "  holdfast topic subscribe sales count --kind counter --handler add\n  holdfast topic subscribe paid mail --url https://hooks.example/shop/paid --from 0" +
			"\n  holdfast topic subscribe paid receipts --to service/Mail/send",
	}

	to, flags := new(topic.Receiver), cmd.Flags()
	flags.StringVar(&to.URL, "url", "", "post each event to this `URL`")
	secretFile := flags.String("secret-file", "", "sign the posts with the secret in this `file`; a second line has the old one during a rotation")
	keep := flags.Bool("keep-secret", false, "fail unless the subscription has secrets to keep")
	unsigned := flags.Bool("unsigned", false, "end the signing (default: an existing subscription keeps its secrets)")
	flags.StringVar(&to.Receipt, "receipt", "", receiptHelp)
	flags.StringVar(&to.Kind, "kind", "", "`kind` of the entities that get the events")
	flags.StringVar(&to.Handler, "handler", "", "`name` of their update or message")
	flags.StringVar(&to.Key, "key", "", "`key` of the entity (default: the subject of each event)")
	flags.StringVar(&to.To, "to", "", "handler of a service that gets the events: `service/SERVICE[/KEY]/HANDLER`")
	flags.Uint64("from", 0, "move the position to this `number`; 0 is the oldest event")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		receivers := min(len(to.URL), 1) + min(len(to.Kind), 1) + min(len(to.To), 1)
		if receivers != 1 || (to.Kind == "") != (to.Handler == "") {
			return usagef("want one receiver: --url, or --kind with --handler, or --to")
		}
		if err := checkReceiptFlag(cmd, to.Receipt); err != nil {
			return err
		}

		switch {
		case *keep && *unsigned, (*keep || *unsigned) && flags.Changed("secret-file"):
			return usagef("want one of --secret-file, --keep-secret and --unsigned")
		case *unsigned:
			to.Secret = topic.NoSecret
		case *keep:
			to.Secret = topic.KeepSecret
		case flags.Changed("secret-file"):
			if err := readSigningSecrets(*secretFile, &to.Secrets); err != nil {
				return err
			}
		}

		body, _ := json.Marshal(to) // texts have a JSON form
		r := operations.Subscribe.At(arguments...).WithQuery(changedFlags(cmd, "from")).WithBody(body)
		if _, err := c.exchange(cmd.Context(), r); err != nil {
			return err
		}
		return c.showTopic(cmd, arguments)
	}
	return cmd
}

func (c *commands) unsubscribe(cmd *cobra.Command, arguments []string) error {
	_, err := c.exchange(cmd.Context(), operations.Unsubscribe.At(arguments[0], arguments[1]))
	return c.printDone(err, map[string]any{"name": arguments[1], "deleted": true})
}

func (c *commands) skipInTopic(cmd *cobra.Command, arguments []string) error {
	_, err := c.exchange(cmd.Context(), operations.SkipInSubscription.At(arguments[0], arguments[1]))
	return c.printDone(err, map[string]any{"name": arguments[1], "skipped": true})
}

// signingFileBytesMax is far more than two secrets need.
const signingFileBytesMax = 4 << 10

func readSigningSecrets(name string, to *topic.Secrets) error {
	if strings.HasPrefix(name, "whsec_") {
		return usagef("--secret-file has a secret: want the name of a file")
	}
	text, err := textfile.ReadAtMost(name, signingFileBytesMax)
	if err != nil {
		return fmt.Errorf("read --secret-file: %w", err)
	}
	secrets := strings.Fields(string(text))
	if len(secrets) == 0 || len(secrets) > 2 {
		return usagef("--secret-file has %d secrets: want one or two, each on its own line", len(secrets))
	}
	to.Secret, to.OldSecret = secrets[0], strings.Join(secrets[1:], "")
	return nil
}
