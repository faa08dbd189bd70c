// Command kar-js runs bank.js, an application written with KAR's SDK for Node. It kills the
// application and the server during transfers, and checks every balance and the ledger.
//
//	go run ./examples/kar-js
//
// It needs Node and npm. Its child processes run its commands serve and kar, which are those of holdfast.
package main

import (
	"context"
	"embed"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/cli"
	"github.com/holdfast-io/holdfast/internal/cli/karcli"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/demo"
)

//go:embed bank.js package.json package-lock.json
var application embed.FS

// openingBalance is so high that no transfer is refused. The final balances then do not depend on the order.
const openingBalance = 1_000_000

var accounts = []string{"anna", "bert", "cleo"}

func main() {
	ctx := context.Background()
	if arguments, ok := karcli.Arguments(os.Args); ok {
		os.Exit(karcli.Run(ctx, karcli.Process{Arguments: arguments, Getenv: os.Getenv, Stdout: os.Stdout, Stderr: os.Stderr}))
	}
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		os.Exit(cli.Run(ctx, cli.Process{Arguments: os.Args[1:], Getenv: os.Getenv, Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr}))
	}
	demo.Main(os.Args[1:], demonstrate)
}

// transferOf returns the nth transfer of the demonstration.
func transferOf(n int) (from, to string, amount int) {
	return accounts[n%3], accounts[(n+1)%3], 10*(n%3) + n%7 + 1
}

func demonstrate(d *demo.Demo) error {
	d.Say("KAR: bank.js uses the published kar-sdk. Its accounts are actors, and a transfer is a withdrawal")
	d.Say("with a tail call to the other account. No money may be lost or made, even if processes die.\n")

	project := d.InstallNodeApp(application, ".")
	server, address := d.Serve()
	bank := d.Start("bank.js with its sidecar", launcher.Self("kar", "run", "-server", address, "-app", "bank",
		"-actors", "Account,Ledger", "-runtime_port", d.Port(), "-app_port", d.Port(), "--", "node", filepath.Join(project, "bank.js")))
	port := d.Port()
	d.Start("the sidecar of the clients", launcher.Self("kar", "run", "-server", address, "-app", "bank", "-runtime_port", port))
	d.AwaitReady("127.0.0.1:" + port)

	call := func(actor, method string, result any, arguments ...any) error {
		url := "http://127.0.0.1:" + port + "/kar/v1/actor/" + actor + "/call/" + method
		return d.Request(http.MethodPost, url, http.Header{"Content-Type": {"application/kar+json"}}, append([]any{}, arguments...), result)
	}

	if err := call("Ledger/main", "start", nil); err != nil {
		return err
	}
	want := map[string]int{}
	for _, account := range accounts {
		if err := call("Account/"+account, "deposit", nil, openingBalance); err != nil {
			return err
		}
		want[account] = openingBalance
	}

	transfer := func(n int) error {
		from, to, amount := transferOf(n)
		return call("Account/"+from, "transfer", nil, to, amount)
	}
	transfers := d.KillDuring(demo.Work{Unit: "transfers", Clients: 4, Each: 50, Do: transfer}, bank, server)
	moved := 0
	for n := range transfers {
		from, to, amount := transferOf(n)
		want[from] -= amount
		want[to] += amount
		moved += amount
	}

	d.Say("\nComparing the actors with the sums of all %d transfers:", transfers)
	total := 0
	for _, account := range accounts {
		var balance struct{ Value int }
		if err := call("Account/"+account, "balance", &balance); err != nil {
			return err
		}
		demo.Check(d, "balance of "+account, balance.Value, want[account])
		total += balance.Value
	}
	demo.Check(d, "money in the bank", total, len(accounts)*openingBalance)
	return checkLedger(d, call, moved)
}

// checkLedger compares the ledger with the money that the accounts have moved.
func checkLedger(d *demo.Demo, call func(actor, method string, result any, arguments ...any) error, moved int) error {
	// One more transfer marks the end of the events. With a duplicate, the sum alone would be reached too early.
	if err := call("Account/auditor", "deposit", nil, 1); err != nil {
		return err
	}
	if err := call("Account/auditor", "transfer", nil, "auditor", 1); err != nil {
		return err
	}

	noted := 0
	d.Await("the ledger", func() error {
		var paid struct{ Value map[string]int }
		if err := call("Ledger/main", "paid", &paid); err != nil {
			return err
		}
		noted = 0
		for _, account := range accounts {
			noted += paid.Value[account]
		}
		if noted < moved || paid.Value["auditor"] == 0 {
			return fmt.Errorf("transfers are missing from %v", paid.Value)
		}
		return nil
	})
	demo.Check(d, "money in the ledger", noted, moved)
	return nil
}
