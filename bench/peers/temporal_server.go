//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"go.temporal.io/api/serviceerror"
	"go.temporal.io/api/workflowservice/v1"
	"go.temporal.io/sdk/client"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

const (
	temporalModule  = "go.temporal.io/server"
	temporalVersion = "v1.31.0"

	// temporalGCPercent trades memory for CPU, in the server and in the worker.
	temporalGCPercent = 400
)

// temporalSchemas has the databases, and the versions in the module's schema/postgresql/v12/version.go.
var temporalSchemas = map[string]string{"temporal": "1.19", "visibility": "1.14"}

// temporalServerSettings adds to temporalSettings. README.md gives the reason for each setting.
var temporalServerSettings = []string{
	"frontend.persistenceMaxQPS=100000", "history.persistenceMaxQPS=100000", "matching.persistenceMaxQPS=100000",
	"history.transferProcessorMaxPollRPS=1000",
	"history.shardIOConcurrency=8",
	"history.enableHostLevelEventsCache=true",
	"history.sendRawHistoryBetweenInternalServices=true",
}

const temporalConfig = `log: {stdout: true, level: error}
persistence:
  numHistoryShards: %[1]d
  defaultStore: temporal
  visibilityStore: visibility
  datastores:
    temporal:
      sql: {pluginName: postgres12_pgx, databaseName: temporal, connectAddr: %[2]q, connectProtocol: tcp, user: peers, maxConns: 20, maxIdleConns: 20}
    visibility:
      sql: {pluginName: postgres12_pgx, databaseName: visibility, connectAddr: %[2]q, connectProtocol: tcp, user: peers, maxConns: 4, maxIdleConns: 4}
global:
  membership: {broadcastAddress: 127.0.0.1}
clusterMetadata:
  failoverVersionIncrement: 10
  masterClusterName: peers
  currentClusterName: peers
  clusterInformation:
    peers: {enabled: true, initialFailoverVersion: 1, rpcAddress: %[3]q}
dynamicConfigClient: {filepath: %[4]q, pollInterval: 1h}
services:
`

func temporalHome(cache string) string {
	return filepath.Join(cache, "temporal-server-"+temporalVersion)
}

// installTemporalServer builds the server with the tag of its Makefile. With a version, go install uses
// the requirements of that module alone, and changes none of ours.
func installTemporalServer(ctx context.Context, cache string) (version string, err error) {
	home := temporalHome(cache)
	err = installOnce(ctx, home, "env", "GOBIN="+home, "CGO_ENABLED=0",
		"go", "install", "-tags", "disable_grpc_modules", temporalModule+"/cmd/server@"+temporalVersion)
	if err != nil {
		return "", err
	}
	download := exec.CommandContext(ctx, "go", "mod", "download", "-json", temporalModule+"@"+temporalVersion)
	download.Dir = "/" // inside a module, it would add to go.sum
	text, err := download.Output()
	var module struct{ Dir string }
	if err == nil {
		err = json.Unmarshal(text, &module)
	}
	if err != nil {
		return "", fmt.Errorf("find the source of %s: %w: %s", temporalModule, err, text)
	}
	for name := range temporalSchemas {
		schema, err := os.ReadFile(filepath.Join(module.Dir, "schema", "postgresql", "v12", name, "schema.sql"))
		if err != nil {
			return "", err
		}
		if err := os.WriteFile(filepath.Join(home, name+".sql"), schema, 0o644); err != nil {
			return "", err
		}
	}
	return temporalModule + " " + temporalVersion, nil
}

// startTemporalServer starts PostgreSQL, and one process with the four services.
func startTemporalServer(ctx context.Context, s *site) error {
	if err := startPostgres(ctx, s, s.addresses[len(s.addresses)-1]); err != nil {
		return err
	}
	for name, version := range temporalSchemas {
		if err := createTemporalDatabase(ctx, s, name, version); err != nil {
			return fmt.Errorf("create the database %s: %w", name, err)
		}
	}
	config, err := writeTemporalConfig(s)
	if err != nil {
		return err
	}
	err = s.launch(launcher.Config{
		Command:     []string{filepath.Join(temporalHome(s.cache), "server"), "--config-file", config, "--allow-no-auth", "start"},
		Environment: []string{"TEMPORAL_VERSION_CHECK_DISABLED=1", fmt.Sprint("GOGC=", temporalGCPercent)},
	})
	if err != nil {
		return err
	}
	if err := s.awaitPort(ctx, s.addresses[0]); err != nil {
		return err
	}
	return s.await(ctx, func() error { return registerTemporalNamespace(ctx, s.addresses[0], client.DefaultNamespace) })
}

// createTemporalDatabase does the work of temporal-sql-tool, which would be a second program to build.
func createTemporalDatabase(ctx context.Context, s *site, name, version string) error {
	schema, err := os.ReadFile(filepath.Join(temporalHome(s.cache), name+".sql"))
	if err != nil {
		return err
	}
	execute := func(database, statements string) error {
		conn, err := pgx.Connect(ctx, postgresURL(s.database)+"&dbname="+database)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		_, err = conn.Exec(ctx, statements)
		return err
	}
	if err := execute("postgres", "CREATE DATABASE "+name); err != nil {
		return err
	}
	return execute(name, fmt.Sprintf("%s;\nCREATE TABLE schema_version (version_partition, db_name, curr_version) AS VALUES (0, '%s', '%s')", schema, name, version))
}

func writeTemporalConfig(s *site) (file string, err error) {
	// Nexus sends its requests and callbacks to the frontend's port for HTTP.
	chosen := slices.Concat(temporalSettings, temporalServerSettings)
	further := map[string]string{}
	if s.system.remote {
		chosen = append(chosen, temporalNexusSettings...)
		further["frontend"] = ", httpPort: " + port(s.addresses[8])
	}

	var settings []byte
	for _, setting := range chosen {
		name, value, _ := strings.Cut(setting, "=")
		settings = fmt.Appendf(settings, "%s: [{value: %s}]\n", name, value)
	}
	dynamic := filepath.Join(s.directory, "dynamic.yaml")
	shards := 2 * runtime.NumCPU() // each polls its own queues, which costs CPU
	config := fmt.Appendf(nil, temporalConfig, shards, s.databaseRoute(), s.addresses[0], dynamic)
	for i, service := range []string{"frontend", "history", "matching", "worker"} {
		config = fmt.Appendf(config, "  %s: {rpc: {grpcPort: %s, membershipPort: %s, bindOnIP: 127.0.0.1%s}}\n",
			service, port(s.addresses[2*i]), port(s.addresses[2*i+1]), further[service])
	}
	file = filepath.Join(s.directory, "temporal.yaml")
	return file, errors.Join(os.WriteFile(dynamic, settings, 0o644), os.WriteFile(file, config, 0o644))
}

func registerTemporalNamespace(ctx context.Context, address, namespace string) error {
	c, err := dialTemporal(ctx, address, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.WorkflowService().RegisterNamespace(ctx, &workflowservice.RegisterNamespaceRequest{
		Namespace: namespace, WorkflowExecutionRetentionPeriod: durationpb.New(24 * time.Hour),
	})
	if _, exists := errors.AsType[*serviceerror.NamespaceAlreadyExists](err); exists {
		return nil
	}
	return err
}
