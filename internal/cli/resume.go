package cli

import (
	"net/url"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
)

func addDeploymentFlag(cmd *cobra.Command) {
	cmd.Flags().String("deployment", "", "move a paused invocation of a service to the deployment with this `id`, or to latest, before it resumes")
}

// addDeploymentParameter checks the flag of addDeploymentFlag for an action, and adds its parameter.
func addDeploymentParameter(cmd *cobra.Command, action string, values url.Values) error {
	deployment, _ := cmd.Flags().GetString("deployment") // empty without the flag
	switch {
	case !cmd.Flags().Changed("deployment"):
		return nil
	case action != "resume":
		return usagef("--deployment is a flag of resume, not of %s", action)
	case deployment == "":
		return usagef("--deployment is empty: want an id of holdfast service list, or latest")
	}
	values.Set("deployment", deployment)
	return nil
}

func (c *commands) workflowResume() *cobra.Command {
	cmd := c.control(client.Resume, "resumed", "Resume a paused or parked run", "")
	cmd.Example += "\n  holdfast workflow resume invocation inv_1c0ffee --deployment latest"
	addDeploymentFlag(cmd)
	inPlace := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, arguments []string) error {
		values := url.Values{}
		if err := addDeploymentParameter(cmd, "resume", values); err != nil {
			return err
		}
		if len(values) == 0 {
			return inPlace(cmd, arguments)
		}
		_, err := c.exchange(cmd.Context(), operations.Resume.At(arguments...).WithQuery(values))
		return c.printDone(err, map[string]any{"name": arguments[0], "id": arguments[1], "resumed": true})
	}
	return cmd
}
