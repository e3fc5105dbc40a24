package dockerrun

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

type flags []string

// add adds a flag for each value that isn't empty.
func (f *flags) add(name string, values ...string) {
	for _, value := range values {
		if value != "" {
			*f = append(*f, "--"+name+"="+value)
		}
	}
}

// DockerArgs returns the arguments of `docker run` that correspond to the job, which must have its image.
func (s *Scenario) DockerArgs(t testing.TB, container string) []string {
	spec, f := &s.Spec, s.mountFlags(t, container)
	for _, d := range differences {
		if d.imitate != nil {
			d.imitate(s, &f)
		}
	}
	f.add("name", container)
	f.add("user", spec.User)
	f.add("read-only", fmt.Sprint(spec.ReadOnlyRoot))
	f.add("memory", fmt.Sprint(int64(spec.Resources.Memory)))
	f.add("shm-size", fmt.Sprint(int64(spec.ShmSize)))
	f.add("stop-signal", spec.Stop.Signal)
	f.add("cap-add", spec.Capabilities...)
	f.add("cap-drop", spec.DropCapabilities...)
	f.add("network", string(spec.Network))
	f.add("hostname", spec.Hostname)
	if spec.Workdir != "image" {
		f.add("workdir", spec.Workdir)
	}
	if spec.DNS != nil {
		f.add("dns", spec.DNS.Servers...)
		f.add("dns-search", spec.DNS.Search...)
		f.add("dns-option", spec.DNS.Options...)
	}
	for name, address := range spec.ExtraHosts {
		f.add("add-host", name+":"+address)
	}
	for name, value := range spec.Env {
		f.add("env", name+"="+value)
	}
	for name, limit := range spec.Ulimits {
		f.add("ulimit", fmt.Sprintf("%s=%d:%d", name, *limit.Soft, *limit.Hard))
	}
	entrypoint := spec.Entrypoint
	if spec.Command != "" {
		entrypoint = []string{"/bin/sh", "-c", spec.Command}
	}
	if entrypoint != nil {
		f.add("entrypoint", entrypoint[0])
		entrypoint = entrypoint[1:]
	}
	return slices.Concat(f, flags{spec.Image}, entrypoint, spec.Args)
}

// mountFlags translates volumes, files and secrets.
func (s *Scenario) mountFlags(t testing.TB, container string) (f flags) {
	mountFile := func(target, content, mode, owner string) {
		source := t.TempDir() + "/file"
		bits, err := strconv.ParseUint(mode, 8, 32)
		uid, gid := s.ids(owner)
		require.NoError(t, errors.Join(err, os.WriteFile(source, []byte(content), 0), os.Chown(source, uid, gid),
			os.Chmod(source, os.FileMode(bits))))
		if s.Spec.ReadOnlyRoot && path.Dir(target) != "/run/secrets" {
			target += ":ro"
		}
		f.add("volume", source+":"+target)
	}
	for _, v := range s.Spec.Volumes {
		volume := cmp.Or(v.Host, container+"-"+path.Base(cmp.Or(v.SameAs, v.Path))) + ":" + v.Path
		if v.ReadOnly {
			volume += ":ro"
		}
		f.add("volume", volume)
	}
	for name, file := range s.Spec.Files {
		if path.IsAbs(name) {
			mountFile(name, file.Content, cmp.Or(file.Mode, "644"), file.Owner)
		}
	}
	for name, secret := range s.Spec.Secrets {
		if secret.File {
			f.add("env", "PERIGEE_SECRETS=/run/secrets")
			mountFile("/run/secrets/"+name, SecretValue, cmp.Or(secret.Mode, "400"), secret.Owner)
		} else {
			f.add("env", name+"="+SecretValue)
		}
	}
	return f
}
