package cli

import (
	"fmt"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/internal/scaffold"
	"github.com/holdfast-io/holdfast/server"
)

func (c *commands) newProject() *cobra.Command {
	project := scaffold.Project{Version: server.Version()}
	cmd := &cobra.Command{
		Use: "new NAME", Short: "Create a small project that runs, with its test", Example: "  holdfast new shop --workflow\n  holdfast new github.com/acme/orders",
		Args: positional(1, "NAME"),
		RunE: func(cmd *cobra.Command, arguments []string) error {
			project = project.Named(arguments[0])
			readme, err := project.Write()
			if err != nil {
				return err
			}
			tidy := exec.CommandContext(cmd.Context(), "go", "mod", "tidy")
			tidy.Dir, tidy.Stderr = project.Dir, c.process.Stderr
			if err := tidy.Run(); err != nil {
				return fmt.Errorf("%s is created, without its modules: %w; run go mod tidy there, with Go 1.26 or newer", project.Dir, err)
			}
			if c.json {
				return c.printValue(map[string]string{"directory": project.Dir})
			}
			return c.print(fmt.Appendf(nil, "Go to the new project:\n\n    cd %s\n\n%s", project.Dir, readme))
		},
	}
	cmd.Flags().BoolVar(&project.Workflow, "workflow", false, "begin with a workflow instead of an entity")
	cmd.Flags().StringVar(&project.Module, "module", "", "`path` of the module (default: NAME if it is such a path, otherwise example.com/NAME)")
	cmd.Flags().StringVar(&project.Checkout, "checkout", "", "use the Holdfast in this `directory` instead of a release")
	return cmd
}
