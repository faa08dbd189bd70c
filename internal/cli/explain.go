package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/internal/base/operations"
	"github.com/holdfast-io/holdfast/internal/base/spelling"
	"github.com/holdfast-io/holdfast/internal/msg"
)

var (
	parameterInError = regexp.MustCompile(`\?\w+= ?`)
	// unknownName matches the error of a part of a server that knows no other names. Its groups are
	// the noun and the name, or else the name of a kind.
	unknownName = regexp.MustCompile(`^(?:there is |the code has )?no (view|workflow) "([^"]+)"|^"([^"]+)" is not a kind`)
)

// explain puts the error of a command into the terms of the command line, and adds the nearest name to an unknown one.
func (c *commands) explain(ctx context.Context, cmd *cobra.Command, err error) error {
	failed, ok := errors.AsType[*client.Error](err)
	switch {
	case !ok && c.isInvalid(err) && cmd.HasParent() && cmd.Flags().NArg() > 0:
		return fmt.Errorf("%w%s", err, spelling.Suggest(cmd.Flags().Arg(0), append(namesBelow(cmd), namesBelow(twinOf(cmd))...)))
	case ok && failed.Code == msg.CodeInvalidArgument && strings.HasPrefix(failed.Message, "?"):
		failed.Message = withFlags(cmd, failed.Message)
	case ok && failed.Code == msg.CodeNotFound && !strings.Contains(failed.Message, "did you mean"):
		if found := unknownName.FindStringSubmatch(failed.Message); found != nil {
			failed.Message += spelling.Suggest(found[2]+found[3], c.knownNames(ctx, found[1]))
		}
	}
	return err
}

func namesBelow(cmd *cobra.Command) (names []string) {
	for _, below := range cmd.Commands() {
		names = append(names, below.Name())
	}
	return names
}

// withFlags replaces the parameters in a server's message with the flags of a command.
func withFlags(cmd *cobra.Command, message string) string {
	return parameterInError.ReplaceAllStringFunc(message, func(parameter string) string {
		name := strings.ReplaceAll(strings.Trim(parameter, "?= "), "_", "-")
		if cmd.Flag(name) == nil {
			return parameter
		}
		return "--" + name + " "
	})
}

// knownNames returns the names on the first page of the list for a noun. It asks with the caller's
// login, so it reveals nothing. After a failure it returns none.
func (c *commands) knownNames(ctx context.Context, noun string) (names []string) {
	row, list := operations.Kinds, "kinds"
	if noun == "view" {
		row, list = operations.ListViews, "views"
	}
	ctx, cancel := context.WithTimeout(ctx, retryFor)
	defer cancel()
	body, err := c.exchange(ctx, row.At())
	var members map[string]json.RawMessage
	var entries []struct{ Name string }
	if err != nil || json.Unmarshal(body, &members) != nil || json.Unmarshal(members[list], &entries) != nil {
		return nil
	}
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names
}
