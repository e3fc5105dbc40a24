package singularity

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/s3uri"
	"github.com/perigee-sched/perigee/migrate"
)

// executorData is the configuration of Singularity's own executor.
type executorData struct {
	Command   string             `json:"cmd"`
	Arguments []string           `json:"extraCmdLineArgs"`
	User      string             `json:"user"`
	Grace     int64              `json:"sigKillProcessesAfterMillis"`
	OpenFiles int                `json:"maxOpenFiles"`
	External  []executorArtifact `json:"externalArtifacts"`
	S3        []executorArtifact `json:"s3Artifacts"`
	Embedded  []executorArtifact `json:"embeddedArtifacts"`
}

type executorArtifact struct {
	Name    string `json:"name"`
	File    string `json:"filename"`
	Folder  string `json:"targetFolderRelativeToTask"`
	URL     string `json:"url"`
	Bucket  string `json:"s3Bucket"`
	Key     string `json:"s3ObjectKey"`
	Content string `json:"content"` // base64
}

// downloads returns the artifacts that are not embedded, each with a URL.
func (e *executorData) downloads() []executorArtifact {
	all := slices.Clone(e.S3)
	for i, a := range all {
		all[i].URL = s3uri.Object{Bucket: a.Bucket, Key: a.Key}.String()
	}
	return append(all, e.External...)
}

// folder returns the artifact's directory in the sandbox. Singularity ignores an absolute one.
func (a executorArtifact) folder() string {
	if path.IsAbs(a.Folder) {
		return "."
	}
	return path.Clean(a.Folder)
}

// EmbeddedPaths returns the names of the embedded artifacts in a spec's files, in order.
func (d *Deploy) EmbeddedPaths() (paths []string) {
	for _, a := range d.Executor.Embedded {
		paths = append(paths, path.Join(a.folder(), cmp.Or(a.File, a.Name)))
	}
	return paths
}

func (t *translation) setExecutor() {
	e := &t.Executor
	if t.CustomExecutor != "" {
		t.stop().Grace = new(seconds(180))
		if program, _, _ := strings.Cut(t.CustomExecutor, " "); path.Base(program) != "singularity-executor" {
			t.AddNote(migrate.Missing, "customExecutorCmd", "Perigee cannot run %s as an executor: "+
				"leave it out, and move its work to `setup` or `sidecars` in a job file", program)
		}
	}
	if e.Grace > 0 {
		t.stop().Grace = new(millis(e.Grace))
	}
	if e.OpenFiles > 0 {
		migrate.Put(&t.Spec.Ulimits, "nofile", api.Ulimit{Soft: new(e.OpenFiles)})
	}
	for i, name := range t.EmbeddedPaths() {
		t.addFile(fmt.Sprintf("executorData.embeddedArtifacts[%d].content", i), name, e.Embedded[i].Content)
	}
}

func (t *translation) addFile(at, name, encoded string) {
	switch content, err := base64.StdEncoding.DecodeString(encoded); {
	case err != nil:
		t.AddNote(migrate.Missing, at, "is not base64: %v", err)
	case len(content) > api.MaxConfigFile:
		t.AddNote(migrate.Missing, at, "has more than %d bytes: serve the file over HTTP", api.MaxConfigFile)
	case utf8.Valid(content) && !strings.Contains(string(content), "\x00"):
		migrate.Put(&t.Spec.Files, name, api.ConfigFile{Content: string(content)})
	default:
		migrate.Put(&t.Spec.Files, name, api.ConfigFile{Base64: encoded})
	}
}
