package singularity

import (
	"cmp"
	"fmt"
	"path"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// uri is a file that Mesos fetches. Deploys may have a string in its place.
type uri struct {
	URI        string `json:"uri"`
	Extract    *bool  `json:"extract"`
	Executable *bool  `json:"executable"`
	Name       string `json:"outputFile"`
}

// folderMark ends the setup commands that come from a deploy, so that the next deploy can tell them from a job file's.
const folderMark = " # placed as in Singularity"

// otherArchive matches the archives that Mesos extracts, if Perigee does not.
var otherArchive = lazyregexp.New(`\.(tar\.bz2|tbz2|tar\.xz|txz|gz)$`)

func (t *translation) setArtifacts() {
	for i, u := range t.URIs {
		t.addURI(fmt.Sprintf("uris[%d]", i), u)
	}
	for _, e := range t.Executor.downloads() {
		a := api.Artifact{URI: e.URL, Name: cmp.Or(e.File, e.Name)}
		extract := strings.HasSuffix(a.FileName(), ".tar.gz") // Singularity's executor knows no other format
		if a.Archive() && (!extract || e.folder() != ".") {
			a.Unpack = new(false)
		}
		t.Spec.Artifacts = append(t.Spec.Artifacts, a)
		t.placeIn(e.folder(), a.FileName(), extract)
	}
}

func (t *translation) addURI(at string, u uri) {
	folder, name := path.Split(u.Name)
	a := api.Artifact{URI: u.URI, Name: name, Executable: u.Executable}
	if strings.HasPrefix(u.URI, "/") {
		a.URI = "file://" + u.URI
	}
	if t.Spec.Image != "" && strings.HasPrefix(a.URI, "file:") {
		t.AddNote(migrate.Missing, at, "a task in an image cannot fetch files of the agent: use a volume, "+
			"or for a registry login `perigee secret set TEAM/logins`")
		return
	}
	extract := !isFalse(u.Extract) && !isTrue(u.Executable) // as in Mesos's fetcher
	if a.Archive() && !extract {
		a.Unpack = new(false)
	} else if extract && !a.Archive() && otherArchive().MatchString(a.FileName()) {
		t.AddNote(migrate.Missing, at, "this format is not unpacked: use .tar.gz or .zip, "+
			"or set extract to false and unpack it in the command")
	}
	t.Spec.Artifacts = append(t.Spec.Artifacts, a)
	if !a.Archive() || !extract {
		t.placeIn(path.Clean(folder), a.FileName(), false)
	}
}

// placeIn adds a setup command that copies or extracts an artifact into a directory of the sandbox.
func (t *translation) placeIn(folder, file string, extract bool) {
	if folder == "." {
		return
	}
	from, to := migrate.ShellQuote("./"+file), migrate.ShellQuote("./"+folder)
	command := "cp " + from + " " + to
	if extract {
		command = "tar -xzf " + from + " -C " + to
	}
	t.Spec.Setup = append(t.Spec.Setup, `cd "$MESOS_SANDBOX" && mkdir -p `+to+" && "+command+folderMark)
}
