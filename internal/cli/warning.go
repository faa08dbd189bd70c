package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
)

// This file warns of commands that may do harm, but that scripts may rely on. A warning never fails its command.

// warnf prints a warning to the standard error. With --json, it is a line of JSON, as errors are.
func (c *commands) warnf(format string, arguments ...any) {
	text := fmt.Sprintf(format, arguments...)
	if !c.json {
		fmt.Fprintf(c.process.Stderr, "warning: %s\n", text)
		return
	}
	line, _ := answer.Encode(map[string]string{"warning": text}) // a text has a JSON form
	fmt.Fprintf(c.process.Stderr, "%s\n", line)
}

// kindsWaitMax bounds the time by which a warning delays its command. The list of kinds counts all instances.
const kindsWaitMax = 5 * time.Second

// warnOfTerminatedCopy warns that a termination does not reach another application, if a workflow has the name of a
// copy. A program without Remote may use such a name, so a server that runs the workflow itself gets no warning.
func (c *commands) warnOfTerminatedCopy(cmd *cobra.Command, workflow string) {
	there := msg.WorkflowOfRemoteChild(workflow)
	if there == workflow {
		return
	}

	ctx, cancel := context.WithTimeout(cmd.Context(), kindsWaitMax)
	defer cancel()
	var all answer.Kinds
	_ = c.getJSON(ctx, operations.Kinds.At(), &all) // Without the list, the name decides.

	application := "another application"
	if n := slices.IndexFunc(all.Kinds, func(k answer.Kind) bool { return k.Name == workflow && k.Form != "unknown" }); n >= 0 {
		if all.Kinds[n].Application == "" {
			return
		}
		application = "application " + printable(all.Kinds[n].Application)
	}
	c.warnf("this ends only the copy of a child: its run of %s in %s continues, although its parent gets an error; "+
		"cancel that run there, and next time use cancel, which reaches it", printable(there), application)
}
