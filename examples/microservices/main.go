// Command microservices is a shop of three applications: orders, payments and shipping. Without arguments, it starts
// them as processes with their own data and tokens, kills each at work, and checks the money and the parcels:
//
//	go run ./examples/microservices
//
// With the name of an application, or with "monolith" for all three in one, it is that server. README.md has the commands.
//
// Invariant 1: this package only starts a server or the demonstration.
package main

import (
	"fmt"
	"os"
	"slices"

	"github.com/holdfast-io/holdfast"
	"github.com/holdfast-io/holdfast/client"
	"github.com/holdfast-io/holdfast/examples/microservices/orders"
	"github.com/holdfast-io/holdfast/examples/microservices/payments"
	"github.com/holdfast-io/holdfast/examples/microservices/shipping"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/demo"
	"github.com/holdfast-io/holdfast/server"
)

func main() {
	if len(os.Args) == 1 {
		demo.Main(nil, demonstrate)
	}

	var app *holdfast.App
	switch os.Args[1] {
	case "orders":
		app = orders.App(dial("PAYMENTS"), dial("SHIPPING"))
	case "payments":
		app = payments.App()
	case "shipping":
		app = shipping.App()
	case "monolith":
		app = orders.Monolith()
	default:
		usage("%.100q is no application: want orders, payments, shipping or monolith, or no argument for the demonstration", os.Args[1])
	}

	os.Args = slices.Delete(os.Args, 1, 2) // the server reads the rest
	server.Main(app)
}

// dial returns a client for the variables NAME_URL and NAME_TOKEN. A server on loopback needs no token.
func dial(name string) *holdfast.Client {
	url := os.Getenv(name + "_URL")
	if url == "" {
		usage("%s_URL is not set: want the address of that server, such as http://127.0.0.1:7071", name)
	}
	if token := os.Getenv(name + "_TOKEN"); token != "" {
		return holdfast.Dial(url, client.WithToken(token))
	}
	return holdfast.Dial(url)
}

func usage(format string, arguments ...any) {
	fmt.Fprintf(os.Stderr, "microservices: "+format+"\n", arguments...)
	os.Exit(2)
}
