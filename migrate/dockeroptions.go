package migrate

import (
	"cmp"
	"errors"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

var dockerAliases = map[string]string{
	"e": "env", "h": "hostname", "l": "label", "m": "memory", "p": "publish", "u": "user", "v": "volume",
	"w": "workdir", "net": "network", "dns-opt": "dns-option",
}

// DockerOptionName returns the usual name of an option of `docker run`, such as env for e.
func DockerOptionName(name string) string { return cmp.Or(dockerAliases[name], name) }

// apply is the table of options. Its errors say what to do instead.
func (d *DockerRun) apply(at, name, value string) (err error) {
	s := d.Job.Spec
	omit := func(u Urgency, why string) { d.Job.AddNote(u, at, "--%s is left out: %s", name, why) }
	switch name {
	case "user":
		s.User = value
	case "workdir":
		s.Workdir = path.Clean(cmp.Or(value, api.WorkdirImage))
	case "entrypoint":
		d.Entrypoint, d.entrypointAt = &value, at
	case "init":
		s.Init, err = parseDockerFlag(value)
	case "stop-signal":
		return setStopSignal(s, value)
	case "stop-timeout":
		return setGrace(s, value)

	case "hostname":
		if !Accepts(api.Spec{Image: s.Image, Hostname: value}, "hostname") {
			omit(Decide, "it is not a fixed, valid host name; if the program needs it, pass it in `env`")
			break
		}
		s.Hostname = value
	case "add-host":
		host, address, _ := strings.Cut(strings.Replace(value, "=", ":", 1), ":")
		Put(&s.ExtraHosts, host, address)
	case "dns":
		addOnce(&ensure(&s.DNS).Servers, value)
	case "dns-search":
		addOnce(&ensure(&s.DNS).Search, value)
	case "dns-option":
		addOnce(&ensure(&s.DNS).Options, value)

	case "cap-add":
		addOnce(&s.Capabilities, value)
	case "cap-drop":
		addOnce(&s.DropCapabilities, strings.TrimPrefix(strings.ToUpper(value), "CAP_"))
	case "device":
		return addDevice(s, value)
	case "privileged":
		s.Privileged, err = parseDockerFlag(value)
	case "read-only":
		s.ReadOnlyRoot, err = parseDockerFlag(value)
	case "shm-size":
		s.ShmSize, err = parseDockerSize(value)
	case "ulimit":
		return addUlimit(s, value)

	case "health-cmd":
		d.health.command = value
	case "health-interval":
		d.health.interval, err = parseDockerDuration(value)
	case "health-timeout":
		d.health.timeout, err = parseDockerDuration(value)
	case "health-start-period":
		d.health.startPeriod, err = parseDockerDuration(value)
	case "health-retries":
		d.health.retries, err = parseDockerCount(value)

	case "no-healthcheck":
		omit(Ignored, "an image's HEALTHCHECK runs only with `health.image`")
	case "rm", "restart", "name":
		omit(Ignored, "Mesos and the executor manage the container")
	case "memory-swap", "memory-swappiness":
		omit(Changed, "tasks have no swap")
	case "memory", "cpu-shares", "cpus":
		omit(Decide, "check `resources`")
	case "log-driver", "log-opt":
		omit(Decide, "output goes to files in the sandbox; see `logs`")
	case "volume-driver", "volumes-from", "mount":
		return errors.New("**its data is lost with each task**; see `volumes`")
	case "network":
		if value == string(api.NetworkHost) || value == string(api.NetworkNone) {
			return errors.New("if the job needs it, set `network: " + value + "`, and remove its container ports")
		}
		fallthrough
	default:
		return errors.New("there is no equivalent of it, or of its value; check whether the job needs it")
	}
	return err
}

func ensure[T any](p **T) *T {
	*p = cmp.Or(*p, new(T))
	return *p
}

func addOnce(list *[]string, value string) {
	if !slices.Contains(*list, value) {
		*list = append(*list, value)
	}
}

// signalNames has Linux's numbers of the signals that stop.signal accepts.
var signalNames = map[string]string{
	"1": "HUP", "2": "INT", "3": "QUIT", "9": "KILL", "10": "USR1", "12": "USR2", "15": "TERM", "28": "WINCH",
	"30": "PWR",
}

func setStopSignal(s *api.Spec, text string) error {
	signal := "SIG" + cmp.Or(signalNames[text], strings.TrimPrefix(strings.ToUpper(text), "SIG"))
	if !Accepts(api.Spec{Stop: &api.Stop{Signal: signal}}, "stop.signal") {
		return errors.New("stop.signal does not accept this signal: make it the image's STOPSIGNAL")
	}
	ensure(&s.Stop).Signal = signal
	return nil
}

func setGrace(s *api.Spec, seconds string) error {
	n, err := parseDockerCount(seconds)
	if err == nil {
		ensure(&s.Stop).Grace = new(api.Duration(n) * api.Duration(time.Second))
	}
	return err
}

func addDevice(s *api.Spec, text string) error {
	device, rest, _ := strings.Cut(text, ":")
	if !slices.Contains([]string{"", "rwm", device, device + ":rwm"}, rest) {
		return errors.New("a device keeps its path, and is writable: add it to devices if that will do")
	}
	addOnce(&s.Devices, device)
	return nil
}

func addUlimit(s *api.Spec, text string) error {
	name, limits, _ := strings.Cut(text, "=")
	softText, hardText, _ := strings.Cut(limits, ":")
	soft, softErr := strconv.Atoi(softText)
	hard, hardErr := strconv.Atoi(cmp.Or(hardText, softText))
	if softErr != nil || hardErr != nil {
		return errors.New("it is not NAME=SOFT[:HARD]: set ulimits")
	}
	Put(&s.Ulimits, name, api.Ulimit{Soft: &soft, Hard: &hard})
	return nil
}

func parseDockerFlag(text string) (bool, error) {
	flag, err := strconv.ParseBool(cmp.Or(text, "true"))
	if err != nil {
		return false, errors.New("it is neither true nor false")
	}
	return flag, nil
}

var dockerSize = lazyregexp.New(`^(\d{1,12}(?:\.\d+)?) ?([kmg]?)i?b?$`)

// parseDockerSize parses a size such as 2g, and rounds it up to MiB.
func parseDockerSize(text string) (api.Bytes, error) {
	match := dockerSize().FindStringSubmatch(strings.ToLower(text))
	if match == nil {
		return 0, errors.New("it is not a size such as 64m")
	}
	n, err := strconv.ParseFloat(match[1], 64)
	unit := map[string]api.Bytes{"": 1, "k": api.KiB, "m": api.MiB, "g": api.GiB}[match[2]]
	return api.Bytes(min(math.Ceil(n*unit.Mebi()), 1<<40)) * api.MiB, err // validation rejects so large a size
}

func parseDockerCount(text string) (int, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, errors.New("it is not a number such as 3")
	}
	return int(n), nil
}

func parseDockerDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return 0, errors.New("it is not a duration such as 30s")
	}
	return d, nil
}
