package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/program/connect"
)

func (c *commands) sink() *cobra.Command {
	s := steering[connect.Sink]{commands: c, rows: operations.Sinks, word: "sink", details: printSink,
		header: "SINK\tFROM\tTO\tLAG\tSTATE", row: func(s *connect.Sink) string {
			return fmt.Sprintf("%s\t%s\t%s\t%d\t%s", s.Name, printable(s.From), printable(s.To), s.Lag, stateText(s.Paused, s.Problem))
		},
		positions: func(to io.Writer, before, after *connect.Sink) {
			if after.View() != "" {
				printSink(to, after)
				return
			}
			fmt.Fprintf(to, "BEFORE\tNOW\tLAG\n%d\t%d\t%d\n", before.Next, after.Next, after.Lag)
		}}

	set := &cobra.Command{
		Long: "Create a sink, or replace its rule and keep its position. Flags that are left out get their defaults.\n" +
			"The server must have the broker: see holdfast serve --help.",
		Example: "  holdfast sink set paid --from topic/paid --to main/paid --exactly-once\n  holdfast sink set export --from view/rooms-of --to db/seats",
	}
	rule, flags := new(connect.SinkRule), set.Flags()
	flags.StringVar(&rule.From, "from", "", "`topic/NAME`, view/NAME, or events/APP/PERSISTENCE-ID for an event log of Cloudstate")
	flags.StringVar(&rule.To, "to", "", "`BROKER/TOPIC`; for a view also DATABASE/TABLE or topic/NAME")
	flags.StringVar(&rule.Start, "start", "", "a new sink starts at the `oldest` or the newest event (default: oldest)")
	flags.BoolVar(&rule.ExactlyOnce, "exactly-once", false, "write in Kafka transactions (default: at least once)")
	flags.BoolVar(&rule.Raw, "raw", false, "write only the body of each event, as KAR does")

	seek := &cobra.Command{
		Long: "Move the position of a sink. Events before it that are not written are skipped, and those after it are\n" +
			"written again, even with --exactly-once. The sink continues immediately: pause it first to check the new position.\n" +
			"The sink of a view takes only oldest, and then writes all rows again.",
		Example: "  holdfast sink seek paid --to 1200",
	}
	seek.Flags().String("to", "", "`position`: oldest, newest, or the number of an event")

	return s.command("List the sinks; set, pause or move one",
		"A sink writes the events of a topic to a broker, or the rows of a view to a table or a topic.\n"+
			"Without a command, list the sinks. LAG counts the events or rows that are not written.",
		"delete it even if it has not written all events", s.setting(set, rule), s.seeking(seek), c.sinkSkip())
}

func (c *commands) sinkSkip() *cobra.Command {
	cmd := &cobra.Command{
		Use: "skip NAME", Short: "Make a dead letter of the event or row that the target refuses", Args: positional(1, "NAME"),
		Long: "Move the event or row on which a sink is failing to the dead letters, and continue with the next.\n" +
			"holdfast dead-letters lists the letter, and can deliver it again.",
		Example: "  holdfast sink skip paid\n  holdfast sink skip billing --topic paid",
	}
	of := cmd.Flags().String("topic", "", "NAME is the subscription of a URL to the topic with this `name`")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if *of == "" && cmd.Flags().Changed("topic") { // an unset variable of the shell
			return usagef("--topic is empty: name a topic, or leave the flag out for a sink")
		}
		if *of != "" {
			return c.skipInTopic(cmd, []string{*of, arguments[0]})
		}
		_, err := printTable(c, cmd, operations.SkipInSink.At(arguments[0]), printSink)
		return err
	}
	return cmd
}

func printSink(to io.Writer, s *connect.Sink) {
	var next any = s.Next
	if s.View() != "" {
		next = ""
	}
	printPairs(to, "sink", s.Name, "from", printable(s.From), "to", printable(s.To), "exactly once", s.ExactlyOnce, "raw", s.Raw,
		"state", stateText(s.Paused, s.Problem), "lag", s.Lag, "copying", s.Copying, "next", next, "incarnation", s.Incarnation)
}
