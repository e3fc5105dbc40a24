package agent

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/perigee-sched/perigee/internal/libprocess"
)

// Environment has the settings that a Mesos agent passes to an executor in environment variables.
type Environment struct {
	Endpoint  string // host:port of the agent
	Framework string
	Executor  string
	Sandbox   string
	// Directory is the path of the sandbox on the agent. It differs from Sandbox in a container with an image.
	Directory string
	Token     string // for authentication; may be empty
	// Checkpoint is true if executors survive a restart of the agent. They wait at most RecoveryTimeout for it.
	Checkpoint      bool
	RecoveryTimeout time.Duration
	// MaxBackoff is how long a restarted agent waits for its executors.
	MaxBackoff time.Duration
	// TLS has the settings for connections to the agent, nil for plain HTTP. The agent's certificate
	// must be valid for Endpoint's host or for Host.
	TLS  *libprocess.TLS
	Host string
	// CA has those of TLS's certificates that come from the scheduler.
	CA string
	// ShutdownGrace is the time between SHUTDOWN and the agent killing the executor.
	ShutdownGrace time.Duration
}

// ReadEnvironment parses the environment variables and reports all errors together. The variables are
// documented at https://mesos.apache.org/documentation/latest/executor-http-api/.
func ReadEnvironment(getenv func(string) string) (Environment, error) {
	var errs []error
	required := func(name string) string {
		v := getenv(name)
		if v == "" {
			errs = append(errs, fmt.Errorf("%s is not set: perigee-executor is started by a Mesos agent", name))
		}
		return v
	}
	duration := func(name string, fallback time.Duration) time.Duration {
		v := getenv(name)
		if v == "" {
			return fallback
		}
		d, err := libprocess.ParseDuration(v)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", name, err))
		}
		return d
	}
	e := Environment{
		Endpoint:  required("MESOS_AGENT_ENDPOINT"),
		Framework: required("MESOS_FRAMEWORK_ID"),
		Executor:  required("MESOS_EXECUTOR_ID"),
		Sandbox:   getenv("MESOS_SANDBOX"),
		Token:     getenv("MESOS_EXECUTOR_AUTHENTICATION_TOKEN"),

		Checkpoint:      getenv("MESOS_CHECKPOINT") == "1",
		RecoveryTimeout: duration("MESOS_RECOVERY_TIMEOUT", 15*time.Minute),
		MaxBackoff:      duration("MESOS_SUBSCRIPTION_BACKOFF_MAX", 2*time.Second),
		ShutdownGrace:   duration("MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD", 5*time.Second),
	}
	var err error
	e.TLS, err = readTLS(getenv)
	if err != nil {
		errs = append(errs, err)
	}
	e.Host = getenv("PERIGEE_AGENT_HOST")
	e.CA = getenv("PERIGEE_AGENT_CA")
	e.Directory = getenv("MESOS_DIRECTORY")
	if e.Sandbox == "" {
		e.Sandbox = required("MESOS_DIRECTORY")
	}
	e.Directory = cmp.Or(e.Directory, e.Sandbox)
	return e, errors.Join(errs...)
}

// readTLS reads the TLS settings from two sources: the scheduler's variables, because agents do not tell
// executors that they use TLS, and libprocess's own variables, which operators may configure on agents.
// It trusts the CAs of both.
func readTLS(getenv func(string) string) (*libprocess.TLS, error) {
	secure, authorities := getenv("PERIGEE_AGENT_TLS") == "1", getenv("PERIGEE_AGENT_CA")
	for _, prefix := range []string{"LIBPROCESS_", ""} { // old versions use names without the prefix
		if v := getenv(prefix + "SSL_ENABLED"); v != "1" && v != "true" {
			continue
		}
		secure = true
		if file := getenv(prefix + "SSL_CA_FILE"); file != "" {
			pem, err := os.ReadFile(file)
			if err != nil {
				return nil, fmt.Errorf("%sSSL_CA_FILE: %w", prefix, err)
			}
			authorities += "\n" + string(pem)
		}
	}
	if !secure {
		return nil, nil
	}
	t, err := libprocess.New(authorities)
	if err != nil {
		return nil, fmt.Errorf("the certificates of PERIGEE_AGENT_CA and LIBPROCESS_SSL_CA_FILE: %w", err)
	}
	return t, nil
}
