package executor

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/executor/agent"
	"github.com/perigee-sched/perigee/executor/artifact"
	"github.com/perigee-sched/perigee/executor/process"
)

// Config is an executor's configuration from its environment variables.
type Config struct {
	Agent     agent.Environment
	AllowRoot bool
	// InDocker is true if the executor is the first process of a Docker container.
	InDocker bool
	// CacheDir is the directory of the artifact cache, which is limited to CacheSize bytes.
	CacheDir  string
	CacheSize int64
	// ContainerCacheDir is the path of CacheDir when a container with an image starts, or "" if it is not mounted.
	ContainerCacheDir string
	// ArtifactDirs is artifact.Fetcher.Dirs.
	ArtifactDirs []string
	// FetchIdle is the timeout of a download without progress, and FetchTotal of any download.
	FetchIdle, FetchTotal time.Duration
	// ProgramDigest is the SHA-256 of this program. It is set if the agent should cache a copy.
	ProgramDigest string
	// LaunchTimeout is how long a subscribed executor waits for its first task.
	LaunchTimeout time.Duration
	// StuckTimeout is how long a main process, sidecar or hook may take to exit after SIGKILL. The kernel needs some
	// time to free a large process, whose ports and memory are in use until then.
	StuckTimeout time.Duration
	// Lifetime is how long an executor accepts further tasks.
	Lifetime time.Duration
	// AgentIP is the address that the agent was started with, or "".
	AgentIP string
	// Environment has the variables for tasks that come from the agent and the scheduler.
	Environment map[string]string
}

// defaultCacheSize equals the default of the scheduler's executor.cache_size.
const defaultCacheSize = 10 << 30

const defaultFetchTimeout = 30 * time.Minute

// ReadConfig parses the environment variables and reports all errors together.
func ReadConfig(getenv func(string) string, environ []string) (Config, error) {
	var errs []error
	mesos, err := agent.ReadEnvironment(getenv)
	errs = append(errs, err)
	duration := func(name string, fallback time.Duration) time.Duration {
		v := getenv(name)
		if v == "" {
			return fallback
		}
		d, err := time.ParseDuration(v)
		if err != nil || d <= 0 {
			errs = append(errs, fmt.Errorf("%s: %q is not a duration such as 30s", name, v))
		}
		return d
	}
	c := Config{
		Agent:             mesos,
		AllowRoot:         getenv("PERIGEE_ALLOW_ROOT") == "1",
		InDocker:          process.InDocker(getenv),
		CacheDir:          getenv("PERIGEE_CACHE"),
		ContainerCacheDir: getenv("PERIGEE_CACHE_AT"),
		ProgramDigest:     getenv("PERIGEE_PROGRAM"),
		AgentIP:           getenv(agentIPVariable),
		CacheSize:         defaultCacheSize,
		FetchIdle:         duration("PERIGEE_FETCH_IDLE", 30*time.Second),
		FetchTotal:        duration("PERIGEE_FETCH_TIMEOUT", defaultFetchTimeout),

		Environment:   inheritedEnv(environ),
		LaunchTimeout: duration("PERIGEE_LAUNCH_TIMEOUT", time.Minute),
		StuckTimeout:  duration("PERIGEE_STUCK_TIMEOUT", time.Minute),
		Lifetime:      duration("PERIGEE_LIFETIME", time.Hour),
	}
	if v := getenv("PERIGEE_CACHE_SIZE"); v != "" {
		c.CacheSize, err = strconv.ParseInt(v, 10, 64)
		if err != nil || c.CacheSize < 0 {
			errs = append(errs, fmt.Errorf("PERIGEE_CACHE_SIZE: %q is not a number of bytes", v))
		}
	}
	if v := getenv("PERIGEE_ARTIFACT_DIRS"); v != "" {
		c.ArtifactDirs = strings.Split(v, "\n")
	}
	if v := getenv("PERIGEE_ENVIRONMENT"); v != "" {
		if err := json.Unmarshal([]byte(v), &c.Environment); err != nil { // merges into the inherited variables
			errs = append(errs, fmt.Errorf("PERIGEE_ENVIRONMENT is not a JSON object of strings: %w", err))
		}
	}
	return c, errors.Join(errs...)
}

// openCache opens the configured cache, or the first usable one of the default locations.
func (c Config) openCache() (*artifact.Cache, error) {
	dirs := []string{c.CacheDir}
	if c.CacheDir == "" {
		dirs = []string{
			"/var/cache/perigee",
			filepath.Join(os.TempDir(), fmt.Sprintf("perigee-cache-%d", os.Getuid())),
		}
	}
	var errs []error
	for _, dir := range dirs {
		cache, err := artifact.OpenCache(dir, c.CacheSize)
		if err == nil {
			return cache, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}
