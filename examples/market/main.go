// Command market serves a market that uses the whole programming model. See
// package market, and README.md beside this file.
//
//	go run ./examples/market
//
// Invariant 1: this package only starts the server.
package main

import (
	"github.com/holdfast-io/holdfast/examples/market/market"
	"github.com/holdfast-io/holdfast/query"
	"github.com/holdfast-io/holdfast/server"
	"github.com/holdfast-io/holdfast/tracing"
)

func main() { server.Main(market.App(), query.SQL(), tracing.OpenTelemetry()) }
