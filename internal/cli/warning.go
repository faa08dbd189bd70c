package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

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
	there := msg.WorkflowOfDeputy(workflow)
	if there == workflow {
		return
	}

	ctx, cancel := context.WithTimeout(cmd.Context(), kindsWaitMax)
	defer cancel()
	var all answer.Kinds
	_ = c.getJSON(ctx, pathOf("kinds"), &all) // Without the list, the name decides.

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

// dryRun returns the counts of an action.
func (c *commands) dryRun(cmd *cobra.Command, path string, parameters url.Values) (counted answer.Bulk, err error) {
	body, err := c.sendHTTP(cmd.Context(), dryRunOf(path, parameters))
	if err == nil {
		err = json.Unmarshal(body, &counted)
	}
	return counted, err
}

// warnOfAnyValue warns before a destructive bulk action on the runs with any value of an attribute. The action reports its own errors.
func (c *commands) warnOfAnyValue(cmd *cobra.Command, arguments []string) {
	destructive := []string{"erase", "terminate", "cancel", "restart"}
	if cmd.CommandPath() != "holdfast bulk workflows" || len(arguments) != 1 || !slices.Contains(destructive, arguments[0]) {
		return
	}
	filters := filtersOf(cmd, runFilters)
	name := filters.Get("attribute")
	if name == "" || strings.Contains(name, "=") {
		return
	}
	if !filters.Has("until") {
		filters.Set("until", "0s")
	}
	count := "their number is unknown"
	if counted, err := c.dryRun(cmd, pathOf("bulk", "workflows", "erase"), filters); err == nil { // that dry run only counts
		count = fmt.Sprintf("%d match", counted.Matched)
	}
	c.warnf("--attribute %s has no value, so %s takes the runs with any value, and %s: to select one value, write %[1]s=VALUE", printable(name), arguments[0], count)
}

// openInvocations returns the number of invocations that need a deployment.
func (c *commands) openInvocations(cmd *cobra.Command, id string) (int, error) {
	counted, err := c.dryRun(cmd, pathOf("bulk", "workflows", "cancel"), url.Values{"is": {"active"}, "attribute": {"deployment=" + id}, "until": {"0s"}})
	return counted.Matched, err
}

// warnOfOrphans warns of the invocations whose deployment was removed. The error is that of their count.
func (c *commands) warnOfOrphans(id string, open int, err error) {
	const advice = "register its address again to let them continue, because a restart runs all their steps again"
	list := "holdfast workflows --is active --attribute deployment=" + printable(id)
	switch {
	case err != nil:
		c.warnf("the open invocations of the deployment could not be counted (%v); if %s lists any, %s", err, list, advice)
	case open > 0:
		c.warnf("open invocations of the deployment, whose attempts now fail: %d (%s); %s", open, list, advice)
	}
}

// isSigned reports whether a subscription is known to have a secret.
func (c *commands) isSigned(cmd *cobra.Command, topic, name string) bool {
	var t answer.Topic
	if c.getJSON(cmd.Context(), pathOf("topics", topic), &t) != nil { // a new topic, for example
		return false
	}
	return slices.ContainsFunc(t.Subscriptions, func(s answer.Subscription) bool { return s.Name == name && s.Signed })
}
