// Command bank serves accounts, with deposits, withdrawals and transfers.
//
//	go run ./examples/bank                                       the drill
//	go run ./examples/bank drill --accounts 50 --kills 5         the drill, with other numbers
//	go run ./examples/bank cluster                               the drill on three nodes
//	go run ./examples/bank serve --data DIR --listen ADDR        a server
//
// Without arguments it runs a drill: it starts itself as a server, kills that server
// during transfers, and checks that no money was lost or made. See package drill.
//
// Invariant 1: this package only selects the command.
//
// The application is in package bank.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/holdfast-io/holdfast/examples/bank/bank"
	"github.com/holdfast-io/holdfast/examples/bank/drill"
	"github.com/holdfast-io/holdfast/server"
)

func main() {
	switch command := first(os.Args[1:]); command {
	case "", "drill":
		signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // a closed output must not prevent the cleanup
		os.Exit(drill.Main(context.Background(), os.Args[min(2, len(os.Args)):], os.Stdout, os.Stderr))
	case "cluster":
		os.Exit(drill.ClusterMain(context.Background(), os.Args[2:], os.Stdout, os.Stderr))
	case "help", "-h", "-help", "--help":
		usage(filepath.Base(os.Args[0]))
	default:
		if drill.IsPiped() {
			os.Exit(drill.ServePiped(bank.App()))
		}
		server.Main(bank.App())
	}
}

func first(arguments []string) string {
	if len(arguments) == 0 {
		return ""
	}
	return arguments[0]
}

func usage(name string) {
	fmt.Printf(`%[1]s is a bank that survives being killed.

Usage:
  %[1]s [drill] [flags]   start a server, kill it at work, check every transfer
  %[1]s cluster [flags]   start a cluster, disturb its nodes at work, check every transfer
  %[1]s serve [flags]     serve accounts over HTTP
  %[1]s version           print versions

%[1]s drill --help, %[1]s cluster --help and %[1]s serve --help list the flags.
`, name)
}
