package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
)

func (c *commands) limitService() *cobra.Command {
	cmd := &cobra.Command{
		Use: "limit SERVICE[/HANDLER]", Short: "Limit the invocations of a service or handler", Args: positional(1, "SERVICE[/HANDLER]"),
		Long: "Limit the invocations of a service or handler. Limits that you do not name stay as they are, and 0 is no limit.\n" +
			"The limit is the queue service:SERVICE or service:SERVICE:HANDLER, which holdfast queues shows and pauses. A handler's\n" +
			"limit applies in addition to that of its service, which does not count shared handlers.\n" +
			"The queue's keys are the tenants: a scope, a limit key, or SCOPE/LIMIT-KEY.",
		Example: "  holdfast service limit Mail/send --concurrency 20 --rate 10/s\n  holdfast service limit Mail/send --each-key --concurrency 2\n" +
			"  holdfast service limit Mail/send --key acme --concurrency 5\n  holdfast service limit Mail/send --remove",
	}

	var p queuePart
	p.register(cmd)
	limits := addLimitFlags(cmd)
	remove := cmd.Flags().Bool("remove", false, "remove the limit, and let all waiting invocations start")

	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		service, handler, slash := strings.Cut(arguments[0], "/")
		if service == "" || (slash && handler == "") || strings.Contains(handler, "/") || strings.Contains(arguments[0], ":") {
			return usagef("the target is %.100q: want SERVICE or SERVICE/HANDLER, such as Mail/send", arguments[0])
		}

		name := msg.ServiceQueue(service, handler)
		body, err := limits()
		switch {
		case err != nil:
			return err
		case *remove && (body != nil || p.eachKey || cmd.Flags().Changed("key")):
			return usagef("--remove takes no limits and no key: holdfast queues reset %s removes those of keys", name)
		case *remove:
			return c.postToQueue(cmd, operations.RemoveQueue.At(name))
		case body == nil:
			return errNoLimit()
		}
		return c.changeQueue(cmd, &p, name, overrideLimits, body)
	}
	return cmd
}
