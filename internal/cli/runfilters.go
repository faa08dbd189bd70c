package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// addStatus gives a command with --is the filters of workflow list: --status and, if it has no arguments, NAME.
func addStatus(cmd *cobra.Command) {
	if cmd.Flags().Lookup("is") == nil || cmd.Flags().Lookup("status") != nil {
		return
	}
	cmd.Flags().String("status", "", "only runs with this `status`: as --is, but running means active")
	named, run := cmd.Use == cmd.Name(), cmd.RunE
	if named {
		cmd.Use, cmd.Args = cmd.Use+" [NAME]", positional(0, "NAME")
	}
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		if named {
			if err := nameAsFilter(cmd, arguments); err != nil {
				return err
			}
		}
		if err := statusAsFilter(cmd); err != nil {
			return err
		}
		return run(cmd, arguments)
	}
}

// nameAsFilter sets --name to the argument, if there is one.
func nameAsFilter(cmd *cobra.Command, arguments []string) error {
	switch {
	case len(arguments) == 0:
		return nil
	case cmd.Flags().Changed("name"):
		return usagef("the argument %q and --name exclude each other", arguments[0])
	}
	return cmd.Flags().Set("name", arguments[0])
}

// statusAsFilter sets --is to the conditions of the runs with --status.
func statusAsFilter(cmd *cobra.Command) error {
	switch {
	case !cmd.Flags().Changed("status"):
		return nil
	case cmd.Flags().Changed("is"):
		return usagef("--status and --is exclude each other")
	}
	known := []string{answer.IsActive, answer.IsEnded, answer.IsErased, msg.WorkflowScheduled.String()}
	for c := msg.ConditionRunning; c <= msg.ConditionSleeping; c++ {
		known = append(known, c.String())
	}
	var conditions []string
	for text := range strings.SplitSeq(cmd.Flag("status").Value.String(), ",") {
		word, err := spelling.Word(text, known...)
		switch {
		case err != nil:
			return usagef("--status: unknown status %.100q, %v", text, err)
		case word == msg.WorkflowRunning.String():
			word = answer.IsActive
		}
		conditions = append(conditions, word)
	}
	return cmd.Flags().Set("is", strings.Join(conditions, ","))
}
