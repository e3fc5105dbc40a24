package aurora

import (
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/migrate"
)

// setContainer sets the image and volumes.
func (t *translator) setContainer() {
	s, c := t.Spec, t.task.Container
	if d := c.Docker; d != nil {
		s.Image, s.Workdir = d.Image, api.WorkdirImage
		t.addDockerParameters(d.Parameters)
	}
	if m := c.Mesos; m != nil {
		if i := m.Image.Docker; strings.HasPrefix(i.Tag, "sha256:") {
			s.Image = i.Name + "@" + i.Tag
		} else if i.Tag != "" {
			s.Image = i.Name + ":" + i.Tag
		}
		t.ReportDefaultRegistry("image", s.Image)
		for _, v := range m.Volumes {
			t.addVolume(v.Host, v.Container, v.Mode == "RO")
		}
	}
	if s.Image != "" && s.Command != "" {
		s.Workdir = "." // Thermos runs processes in the sandbox
	}
	if s.Image == "" && s.User == "root" {
		t.AddNote(migrate.Decide, "user",
			"is the role root: choose another, or have an operator set executor.allow_root")
	}
	if s.Image != "" && s.User == t.Key.Role {
		t.AddNote(migrate.Decide, "user",
			"must exist in the image: Aurora may have created it there. Without user, the image's own runs the task")
	}
}

// addVolume translates a volume: a directory of the agent, or scratch space.
func (t *translator) addVolume(host, mountPath string, readOnly bool) {
	s := t.Spec
	switch {
	case s.Image == "":
		t.AddNote(migrate.Decide, "volume "+mountPath,
			"tasks without an image see the agent's files themselves: use %s", host)
	case !strings.HasPrefix(mountPath, "/"):
		t.AddNote(migrate.Decide, "volume "+mountPath,
			"was in the sandbox, where Perigee has no volumes: add %s to volumes at an absolute path, and use that",
			host)
	case host == "/":
		t.AddNote(migrate.Missing, "volume "+mountPath, migrate.RootVolumeDetail)
	default:
		s.Volumes = append(s.Volumes, api.Volume{Path: mountPath, Host: host, ReadOnly: readOnly && host != ""})
		if host != "" {
			t.AddNote(migrate.Decide, "volume "+mountPath, "an operator must allow %s in images.volumes", host)
		} else {
			t.AddNote(migrate.Changed, "volume "+mountPath, migrate.ScratchDetail, mountPath)
		}
	}
}
