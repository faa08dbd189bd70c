// Command program is the server and the worker of the shop that the drill of an ordinary day deploys.
package main

import (
	"os"

	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/ordinary/shop"
	"github.com/holdfast-io/holdfast/server"
)

func main() { server.Main(shop.App(os.Getenv)) }
