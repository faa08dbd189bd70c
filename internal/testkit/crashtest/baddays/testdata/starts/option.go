package main

import "github.com/holdfast-io/holdfast"

var mailOptions = []holdfast.HandleOption{holdfast.StartsRun()}
