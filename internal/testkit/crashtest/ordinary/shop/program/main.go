// Command program is the server and the worker of the shop that the drill of an ordinary day deploys.
package main

import (
	"log"
	"os"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/shop"
	"github.com/holdfast-io/holdfast/server"
)

func main() {
	app, err := shop.App(os.Getenv)
	if err != nil {
		log.Fatal(err)
	}
	server.Main(app)
}
