package registry

import (
	"encoding/json"
	"path"
	"slices"
	"strings"
	"unicode"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// maxSettingsBytes limits the size of an image's settings. They are stored with each deploy, and sent to agents with
// each task.
const maxSettingsBytes = 64 << 10

// maxVolumes limits the VOLUME paths of an image, each of which Docker mounts.
const maxVolumes = 50

// linuxSignal matches the names and numbers that Docker accepts as a STOPSIGNAL.
var linuxSignal = lazyregexp.New(`^(?i:[1-9]|[1-5][0-9]|6[0-4]|(SIG)?(` +
	`ABRT|ALRM|BUS|CHLD|CLD|CONT|FPE|HUP|ILL|INT|IO|IOT|KILL|PIPE|POLL|PROF|PWR|QUIT|SEGV|STKFLT|STOP|SYS|TERM|TRAP|` +
	`TSTP|TTIN|TTOU|URG|USR1|USR2|VTALRM|WINCH|XCPU|XFSZ|RTMIN(\+([1-9]|1[0-5]))?|RTMAX(-([1-9]|1[0-4]))?))$`)

// executorVariables configure the executor, as do those that begin with PERIGEE_. An image must not set them, because
// its variables override the ones that Mesos sets.
var executorVariables = strings.Fields(`MESOS_AGENT_ENDPOINT MESOS_CHECKPOINT MESOS_DIRECTORY
	MESOS_EXECUTOR_AUTHENTICATION_TOKEN MESOS_EXECUTOR_ID MESOS_EXECUTOR_SHUTDOWN_GRACE_PERIOD MESOS_FRAMEWORK_ID
	MESOS_RECOVERY_TIMEOUT MESOS_SANDBOX MESOS_SUBSCRIPTION_BACKOFF_MAX LIBPROCESS_SSL_CA_FILE LIBPROCESS_SSL_ENABLED`)

// imageSettings returns the settings with which the executor starts tasks.
func imageSettings(r *reference, cfg v1.Config) (*api.ImageConfig, error) {
	if cfg.StopSignal != "" && !linuxSignal().MatchString(cfg.StopSignal) {
		return nil, errorf("%s has STOPSIGNAL %q, which is not a signal: write one such as SIGQUIT in the Dockerfile",
			r, strict.Shorten(cfg.StopSignal))
	}
	out := &api.ImageConfig{Entrypoint: cfg.Entrypoint, Command: cfg.Cmd, User: cfg.User, Directory: cfg.WorkingDir,
		StopSignal: cfg.StopSignal, Volumes: volumePaths(cfg), Health: healthcheck(cfg)}
	for _, variable := range cfg.Env {
		name, value, ok := strings.Cut(variable, "=")
		if !ok || name == "" {
			continue
		}
		if slices.Contains(executorVariables, name) || strings.HasPrefix(name, "PERIGEE_") {
			return nil, errorf("%s sets the environment variable %s, which would override the executor's "+
				"configuration from Mesos and Perigee: remove its ENV from the Dockerfile", r, name)
		}
		if out.Env == nil {
			out.Env = map[string]string{}
		}
		out.Env[name] = value
	}
	if text, err := json.Marshal(out); err != nil || len(text) > maxSettingsBytes {
		return nil, errorf("%s has %d bytes of environment variables and command: at most %d are allowed",
			r, len(text), maxSettingsBytes)
	}
	return out, nil
}

// checkStartable returns an error if the image lacks a command or a health check that the spec relies on.
func (r *reference) checkStartable(spec *api.Spec, config *api.ImageConfig) error {
	if spec.Command == "" && len(spec.Entrypoint) == 0 && len(config.Argv(spec.Args)) == 0 {
		return errorf("%s has neither an ENTRYPOINT nor a CMD: write the job's command", r)
	}
	if lacksHealthcheck(spec, config) {
		return errorf("%s has no HEALTHCHECK: replace %s with http, tcp or command", r, imageCheckField(spec))
	}
	return nil
}

func lacksHealthcheck(spec *api.Spec, config *api.ImageConfig) bool {
	return imageCheckField(spec) != "" && config.Health == nil
}

// imageCheckField returns a field that asks for the image's HEALTHCHECK, or "".
func imageCheckField(spec *api.Spec) string {
	switch {
	case spec.Health != nil && spec.Health.Image:
		return "health.image"
	case spec.Ready != nil && spec.Ready.Image:
		return "ready.image"
	}
	return ""
}

// volumePaths returns an image's VOLUME paths. Relative ones start at the root, as in Docker.
func volumePaths(cfg v1.Config) (paths []string) {
	for volume := range cfg.Volumes {
		paths = append(paths, path.Join("/", volume))
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// CheckVolumes returns an error for a VOLUME that Docker would mount over something that the executor needs. Mesos's
// own containerizer ignores them. The error continues a sentence that begins with the image.
func CheckVolumes(config *api.ImageConfig) error {
	if len(config.Volumes) > maxVolumes {
		return errorf("has %d volumes, and at most %d are allowed", len(config.Volumes), maxVolumes)
	}
	for _, volume := range config.Volumes {
		if strings.Contains(volume, ":") || strings.ContainsFunc(volume, unicode.IsControl) {
			return errorf("has VOLUME %q, with a colon or a control character", strict.Shorten(volume))
		}
		for _, dir := range []string{"/mnt/mesos", "/dev", "/proc", "/sys"} {
			if volume == "/" || strings.HasPrefix(volume+"/", dir+"/") || strings.HasPrefix(dir, volume+"/") {
				return errorf("has VOLUME %s, which would hide files in %s", strict.Shorten(volume), dir)
			}
		}
	}
	return nil
}
