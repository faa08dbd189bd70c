//go:build integration

package consoletest

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/msg/answer"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/database"
	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
)

type member struct {
	Card  string
	Calls int
}

var (
	members  = holdfast.NewEntity[member]("member")
	setCard  = holdfast.NewUpdate[string, member](members, "set-card")
	bill     = holdfast.NewUpdate[string, holdfast.Void](members, "bill")
	enrols   = holdfast.NewWorkflow[string, holdfast.Void]("enrol")
	errCards = holdfast.NewError("bad_card", holdfast.Conflict)
)

// membersApp is the shop with handlers that copy their input into a state, a result and an error.
func membersApp() *holdfast.App {
	return holdfast.NewApp("shop", app(),
		setCard.Handle(func(ctx *holdfast.UpdateContext[member], card string) (member, error) {
			ctx.State.Card = card
			ctx.State.Calls++
			return ctx.State, nil
		}),
		bill.Handle(holdfast.NoResult(func(_ *holdfast.UpdateContext[member], card string) error {
			return errCards.Withf("%s is blocked", card)
		})),
		enrols.Handle(holdfast.NoResult(func(_ *holdfast.WorkflowContext, card string) error { return errCards.Withf("%s has expired", card) })))
}

// Nodes has two nodes of a cluster behind nginx, which passes requests to them in turn. Both own data, and need a
// login. The header Served-By names the node of an answer.
func (scenes) Nodes(t *testing.T) scene {
	db := database.ForTest(t)
	tokens := filepath.Join(t.TempDir(), "tokens")
	token := must(access.AddToken(tokens, access.Entry{Name: "olga", Grant: access.Grant{Role: access.Operate}}))

	set := scene{"token": token}
	var addresses []string
	for n := range 2 {
		config := server.Config{App: membersApp(), Cluster: db.URL(), Groups: 2, Partitions: 2, WithoutBalance: true,
			Listen: livetest.FreeAddress(t), Advertise: livetest.FreeAddress(t), Access: server.Access{Tokens: tokens}, Logger: slog.New(slog.DiscardHandler)}
		query.SQL()(&config)
		stop := livetest.Serve(t, must(server.New(config)))
		set[fmt.Sprint("stop node ", n)] = func() { must(0, stop()) }
		addresses = append(addresses, config.Listen)
	}
	for _, address := range addresses {
		livetest.Eventually(t, "each node serves one log group", func() bool { return isEven(t, address, token) })
	}

	listener := livetest.Listen(t)
	livetest.NginxWithUpstream(t, listener, addresses, "add_header Served-By $upstream_addr always;\n"+nginxOfGuide("servers"))
	set["server"], set["nodes"] = "http://"+listener.Addr().String()+"/holdfast", addresses
	set["members"] = []string{keyIn("member", 0), keyIn("member", 1)}
	set["runs"] = []string{keyIn("enrol", 0), keyIn("enrol", 1)}
	return set
}

// isEven reports whether a node sees both log groups served, by different owners.
func isEven(t *testing.T, address, token string) bool {
	request := must(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/v1/cluster", nil))
	request.Header.Set("Authorization", "Bearer "+token)
	response := must(http.DefaultClient.Do(request))
	defer response.Body.Close()

	var status answer.Cluster
	must(0, json.NewDecoder(response.Body).Decode(&status))
	isDown := func(g answer.ClusterGroup) bool { return g.State != answer.StateServing }
	return len(status.Groups) == 2 && len(status.Moves) == 0 && !slices.ContainsFunc(status.Groups, isDown) && status.Groups[0].Owner != status.Groups[1].Owner
}
