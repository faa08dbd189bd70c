package raft

import (
	"fmt"

	etcd "go.etcd.io/raft/v3"
)

// logger drops the library's log, because the trace has all messages. A fatal error stops the node
// and not the process.
type logger struct{}

var _ etcd.Logger = logger{}

func (logger) Debug(...any)            {}
func (logger) Debugf(string, ...any)   {}
func (logger) Info(...any)             {}
func (logger) Infof(string, ...any)    {}
func (logger) Warning(...any)          {}
func (logger) Warningf(string, ...any) {}
func (logger) Error(...any)            {}
func (logger) Errorf(string, ...any)   {}

func (logger) Fatal(values ...any)                 { panic(fmt.Sprint(values...)) }
func (logger) Fatalf(format string, values ...any) { panic(fmt.Sprintf(format, values...)) }
func (logger) Panic(values ...any)                 { panic(fmt.Sprint(values...)) }
func (logger) Panicf(format string, values ...any) { panic(fmt.Sprintf(format, values...)) }
