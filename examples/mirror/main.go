// Command mirror copies a table in a thousand parts, and then follows its changes. The pipeline is in the package
// mirror, and docs/guide/how-to/pipelines.md explains it. Files stand in for the two databases.
//
//	go run ./examples/mirror write
//	go run ./examples/mirror serve
//	holdfast workflow start mirror users
//	go run ./examples/mirror write
//	diff -r mirror-tables/source/users mirror-tables/target/users
//	holdfast workflow signal mirror users stop
//
// The command write makes random changes to the table users, and creates it if necessary. With the command demo, the
// program kills and deploys a server while the table changes, and then compares every row:
//
//	go run ./examples/mirror demo
package main

import (
	"log"
	"os"

	"github.com/holdfast-io/holdfast/examples/mirror/mirror"
	"github.com/holdfast-io/holdfast/internal/testkit/crashtest/demo"
	"github.com/holdfast-io/holdfast/server"
)

func main() {
	tables := files{dir: "mirror-tables"}
	switch dir := os.Getenv(demoVariable); {
	case dir != "":
		server.Main(mirror.App(traced{files{dir}}))
	case len(os.Args) > 1 && os.Args[1] == "demo":
		demo.Main(os.Args[2:], demonstrate)
	case len(os.Args) == 2 && os.Args[1] == "write":
		if err := newWriter(tables).change(tableKeys, tableKeys); err != nil {
			log.Fatal(err)
		}
	default:
		server.Main(mirror.App(tables))
	}
}
