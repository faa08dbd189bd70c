//go:build linux

package main

import (
	"context"
	"errors"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
)

var (
	installRedis = fromConda("redis-server", "8.8.0", "redis-server")
	redisModules = []string{"github.com/redis/go-redis/v9"}
	redisSystem  = system{
		name: "redis", peer: true, updatesOnly: true, note: "appendfsync always, a connection for each caller",
		modules: redisModules, install: installRedis, start: startRedis, connect: connectRedis,
	}
	redisPipelined = system{
		name: "redis-pipeline", peer: true, updatesOnly: true, note: "appendfsync always, all callers in the client's experimental AutoPipeline",
		modules: redisModules, install: installRedis, start: startRedis, connect: connectRedisPipeline,
	}
)

func startRedis(_ context.Context, s *site) error {
	return s.launch(launcher.Config{Command: []string{s.program, "--bind", "127.0.0.1", "--port", port(s.addresses[0]), "--dir", s.directory,
		"--appendonly", "yes", "--appendfsync", "always", "--save", ""}})
}

func newRedisClient(s *site) *redis.Client {
	logging.Disable()
	// A repeated INCRBY could count twice.
	return redis.NewClient(&redis.Options{Addr: s.addresses[0], PoolSize: s.callers, MaxRetries: -1, ReadTimeout: patience})
}

func redisConnection(c *redis.Client, commands redis.StringCmdable) *connection {
	return &connection{
		add: func(ctx context.Context, key string, n int64) (int64, error) {
			return commands.IncrBy(ctx, key, n).Result()
		},
		close: func() { c.Close() },
	}
}

func connectRedis(_ context.Context, s *site) (*connection, error) {
	c := newRedisClient(s)
	return redisConnection(c, c), nil
}

func connectRedisPipeline(_ context.Context, s *site) (*connection, error) {
	c := newRedisClient(s)
	pipeline, err := c.AutoPipeline()
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return redisConnection(c, pipeline), nil
}
