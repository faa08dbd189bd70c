package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// deployment is a deployment in the answers of /deployments.
type deployment struct {
	ID, URI    string
	Superseded []string // names of services, after a registration
	Services   []struct {
		Name     string
		Type     string `json:"ty"`
		Handlers []struct{ Name string }
	}
}

func (c *commands) service() *cobra.Command {
	cmd := &cobra.Command{
		Use: "service", Short: "Register, list, limit and remove services written with the Restate SDKs",
		Example: "  holdfast service register http://127.0.0.1:9080\n  holdfast service list",
		RunE:    needsCommand("register, list, limit or remove"),
	}
	cmd.AddCommand(c.registerService(), c.listServices(), c.limitService(), c.removeService())
	return cmd
}

func (c *commands) registerService() *cobra.Command {
	var force, http1 bool
	var pairs []string
	cmd := &cobra.Command{
		Use: "register URL", Short: "Register the services at an address as a deployment",
		Long: "Register the services at an address as a deployment. New invocations go to the newest deployment\n" +
			"of their service. Open ones stay on theirs, so give changed code a new address.",
		Example: "  holdfast service register http://127.0.0.1:9080", Args: positional(1, "URL"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			headers := map[string]string{}
			for n, pair := range pairs {
				name, value, ok := strings.Cut(pair, "=")
				if !ok || name == "" || strings.ContainsAny(name, ": ") {
					return usagef("--header number %d is invalid: want NAME=VALUE", n+1) // its text may be a login
				}
				headers[name] = value
			}

			body, _ := json.Marshal(map[string]any{"uri": arguments[0], "force": force, "use_http_11": http1, "additional_headers": headers}) // texts always encode
			r := operations.RegisterDeployment.At().WithBody(body)
			_, err := printTable(c, cmd, r, func(to io.Writer, d *deployment) {
				printDeployments(to, *d)
				if len(d.Superseded) > 0 {
					fmt.Fprintf(to, "a newer deployment still serves %s: to return to this one, add --force\n", printable(strings.Join(d.Superseded, ", ")))
				}
			})
			return adviseOnServices(err)
		},
	}

	cmd.Flags().BoolVar(&force, "force", false, "replace the deployment at this address, also for its open invocations")
	cmd.Flags().BoolVar(&http1, "http1", false, "use HTTP/1.1, for a service or proxy without HTTP/2")
	cmd.Flags().StringArrayVar(&pairs, "header", nil, "a header of each request to the deployment, as `NAME=VALUE`; may be repeated")
	return cmd
}

func (c *commands) listServices() *cobra.Command {
	return &cobra.Command{
		Use: "list", Short: "List the deployments with their services, the oldest first", Example: "  holdfast service list", Args: positional(0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			r := operations.ListDeployments.At()
			_, err := printTable(c, cmd, r, func(to io.Writer, all *struct{ Deployments []deployment }) { printDeployments(to, all.Deployments...) })
			return adviseOnServices(err)
		},
	}
}

func (c *commands) removeService() *cobra.Command {
	cmd := &cobra.Command{
		Use: "remove ID", Short: "Remove a deployment",
		Long:    "Remove a deployment. The command refuses one that has open invocations.",
		Example: "  holdfast service remove dp_1f3a", Args: positional(1, "ID"),
	}
	force := cmd.Flags().Bool("force", false, "remove it with open invocations, whose attempts then fail until its address is registered again")
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		id := arguments[0]
		if !*force {
			if err := c.checkUnused(cmd, id); err != nil {
				return err
			}
		}
		_, err := c.exchange(cmd.Context(), operations.RemoveDeployment.At(id).WithQuery(url.Values{"force": {"true"}}))
		return c.printDone(adviseOnServices(err), map[string]any{"id": id, "removed": true})
	}
	return cmd
}

// checkUnused returns an error unless a deployment is known to have no open invocations.
func (c *commands) checkUnused(cmd *cobra.Command, id string) error {
	// Unlike a list, a dry run fails while a log group is unavailable.
	filters := url.Values{"is": {"active"}, "attribute": {"deployment=" + id}, "until": {"0s"}}
	open, err := c.dryRun(cmd, operations.Bulk("workflows", "cancel").At().WithQuery(filters))
	if failed, ok := errors.AsType[*client.Error](err); ok && failed.Code == msg.CodeNotFound {
		return nil // the server has no run with that attribute
	}
	if err != nil {
		return &advisedError{fmt.Errorf("count the open invocations: %w", err), "--force removes the deployment without that check"}
	}
	if open.Matched > 0 {
		return fmt.Errorf("deployment %s has open invocations, whose attempts would fail: %d; "+
			"wait until holdfast workflows --is active --attribute deployment=%[1]s is empty, or pass --force", printable(id), open.Matched)
	}
	return nil
}

// adviseOnServices adds advice to the error for an unknown path or deployment.
func adviseOnServices(err error) error {
	if failed, ok := errors.AsType[*client.Error](err); ok && failed.Code == msg.CodeNotFound {
		return &advisedError{err, "a server has deployments only with --services; holdfast service list shows them"}
	}
	return err
}

func printDeployments(to io.Writer, list ...deployment) {
	if len(list) == 0 {
		fmt.Fprintln(to, "no deployments: add one with holdfast service register URL")
		return
	}
	fmt.Fprintln(to, "DEPLOYMENT\tURL\tSERVICE\tTYPE\tHANDLERS")
	for _, d := range list {
		if len(d.Services) == 0 {
			fmt.Fprintf(to, "%s\t%s\t-\t-\t-\n", cell(d.ID), printable(d.URI))
		}
		for _, s := range d.Services {
			names := each(s.Handlers, func(h struct{ Name string }) string { return h.Name })
			fmt.Fprintf(to, "%s\t%s\t%s\t%s\t%s\n", cell(d.ID), printable(d.URI), printable(s.Name), cell(s.Type), printable(strings.Join(names, " ")))
		}
	}
}

// commandLines returns a line for each command in a payload of a workflow, or nil if it has no commands of a service.
func commandLines(workflow string, payload json.RawMessage) (lines []string) {
	var list []struct {
		Command, Name, Service, Key, Handler, ID, At, Failure string
		Signal                                                json.Number
		Value                                                 json.RawMessage
	}
	if workflow != invoke.Kind || json.Unmarshal(payload, &list) != nil {
		return nil
	}
	for _, x := range list {
		if x.Command == "" {
			return nil
		}
		lines = append(lines, line(x.Command, x.Name, x.Service, x.Key, x.Handler, x.ID, x.Signal.String(), x.At, compact(x.Value), x.Failure))
	}
	return lines
}

// payloadText returns the commands in a payload on one line, or else a text.
func payloadText(workflow string, payload json.RawMessage, text string) string {
	return cmp.Or(reason(strings.Join(commandLines(workflow, payload), "; ")), cell(text))
}
