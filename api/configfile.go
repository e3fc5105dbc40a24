package api

import (
	"encoding/base64"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// ConfigFile is a small file that is written before a task starts.
type ConfigFile struct {
	// The file's text, in which a job file's variables are expanded. A file may have up to 96KiB.
	Content string `json:"content,omitempty" alone:"true" otherwise:"text,data" mask:"file"`
	// The file's bytes in base64, if they are not UTF-8 text.
	Base64 string `json:"base64,omitempty" mask:"all"`
	// Local file to copy unchanged, relative to the job file or template. It is read with the job file, so the API does
	// not accept it. In a Git repository, it must be below the repository's `directory`.
	From string `json:"from,omitempty" otherwise:"source,src" mask:"none"`
	// Permissions in octal. By default they are 644, or 755 if `from` is an executable file outside of a Git repository
	// that schedulers follow.
	Mode string `json:"mode,omitempty" mask:"none"`
	// Owner of the file in an image: `USER` or `USER:GROUP`, as names or IDs. By default it is the task's user.
	Owner string `json:"owner,omitempty" mask:"none"`
	// Whether to fill in placeholders, such as `$(PORT_HTTP)`, for each task.
	Template bool `json:"template,omitempty"`
	// Makes the content the endpoints of a service. The file is replaced whenever they change, which restarts no task.
	Endpoints *FileEndpoints `json:"endpoints,omitempty" otherwise:"service,upstream"`
	// How the main process learns that its `endpoints` have changed. By default it is not told.
	OnChange *Reload `json:"on_change,omitempty" otherwise:"reload,change_mode,change_signal"`
}

const (
	// MaxConfigFile is the maximum size of a ConfigFile, in bytes. All files of a job also count toward MaxSpec.
	MaxConfigFile = 96 << 10
	maxFiles      = 100
)

var (
	fileMode  = lazyregexp.New(`^0?[0-7]{3}$`)
	fileField = lazyregexp.New(`^(?:tasks(?:\.[\w-]+|\["[\w-]+"\])\.)?files(?:\.([\w-]+)|\["(.*)"\])(?:\.content)?$`)
)

// IsFile reports whether the change is to a whole ConfigFile, or to its content.
func (c SpecChange) IsFile() bool { return fileField().MatchString(c.Field) }

// Perm returns the permissions of a valid file.
func (f ConfigFile) Perm() fs.FileMode {
	mode, err := strconv.ParseUint(f.Mode, 8, 9)
	if err != nil {
		return 0o644
	}
	return fs.FileMode(mode)
}

// Render returns the bytes of a valid file. variables is the result of Definition.TemplateValues.
func (f ConfigFile) Render(variables map[string]string) []byte {
	switch {
	case f.Base64 != "":
		data, _ := base64.StdEncoding.DecodeString(f.Base64)
		return data
	case f.Template:
		return []byte(FillTemplate(f.Content, variables))
	}
	return []byte(f.Content)
}

func (p *problems) checkFiles(s Spec) {
	names := slices.Sorted(maps.Keys(s.Files))
	for _, name := range names[:p.checkCount("files", len(names), maxFiles)] {
		at, f := strict.Join("files", name), s.Files[name]
		if p.checkRequired(at, name, 1024) {
			p.checkFilePath(at, name, &s)
		}
		if f.Mode != "" && !fileMode().MatchString(f.Mode) {
			p.add(at+".mode", f.Mode, "%q is not a mode: write three octal digits, such as 644 or 755",
				strict.Shorten(f.Mode))
		}
		p.checkOwner(at+".owner", f.Owner, s.Image)
		p.checkFileContent(at, f)
		p.checkFileEndpoints(at, name, f)
	}
	if n := len(s.EndpointFiles()); n > maxEndpointFiles {
		p.add("files", nil, "has %d files with endpoints: at most %d are allowed", n, maxEndpointFiles)
	}
}

// Directories that the executor or the containerizer manages, in the sandbox and in an image.
var managedDirs = []string{"logs", ".logs", ".docker", "stdout", "stderr", "/dev", "/proc", "/sys"}

func (p *problems) checkFilePath(at, name string, s *Spec) {
	switch {
	case path.Clean(name) != name || name == "/" || name == "." || isWithin(name, ".."):
		p.add(at, name, "is not the path of a file: write it without ., .. and a slash at the end")
	case path.IsAbs(name) && s.Image == "":
		p.add(at, name, "is an absolute path, which needs an image: write a path relative to the sandbox")
	case isWithin(name, sandboxMount):
		p.add(at, name, "is where Mesos puts the sandbox: write a path relative to the sandbox")
	case name == "tmp" || strings.HasPrefix(name, ".perigee") ||
		slices.ContainsFunc(managedDirs, func(dir string) bool { return isWithin(name, dir) }):
		p.add(at, name, "is reserved: choose another path")
	case slices.ContainsFunc(s.Volumes, func(v Volume) bool { return v.Host != "" && isWithin(name, v.Path) }):
		p.add(at, name, "is in a directory of the agent, which other tasks share: choose a path outside volumes")
	case slices.ContainsFunc(s.Volumes, func(v Volume) bool { return v.IsPersistent() && isWithin(name, v.Path) }):
		p.add(at, name, "is in a persistent volume, whose data it would overwrite: choose another path, "+
			"and copy the file in setup")
	case slices.ContainsFunc(s.Volumes, func(v Volume) bool { return v.SameAs != "" && isWithin(name, v.Path) }):
		p.add(at, name, "is in a volume with same_as: use the path of the original volume")
	}
	for dir := path.Dir(name); dir != "." && dir != "/"; dir = path.Dir(dir) {
		if _, isFile := s.Files[dir]; isFile {
			p.add(at, name, "is inside %s, which is a file", strict.Shorten(dir))
		}
	}
}

func (p *problems) checkFileContent(at string, f ConfigFile) {
	data, err := base64.StdEncoding.DecodeString(f.Base64)
	switch size := len(f.Content) + len(data); {
	case f.From != "":
		p.add(at+".from", f.From, "works only in job files: send the text as content")
	case f.Content != "" && f.Base64 != "":
		p.add(at, nil, "has both content and base64: give one of them")
	case err != nil && f.Base64 != secret.Hidden: // checkMasks reports that
		p.add(at+".base64", nil, "is not base64: %v", err)
	case size > MaxConfigFile:
		p.add(at, nil, "has %d bytes: at most %d are allowed; make it an artifact", size, MaxConfigFile)
	case f.Template && f.Base64 != "":
		p.add(at+".template", nil, "needs UTF-8 text, but the file is binary or has another encoding")
	case p.checkText(at+".content", f.Content, MaxConfigFile) && isMaskedText(f.Content):
		p.addMasked(at + ".content")
	}
}

// isMaskedText reports whether text is masked, although it has no marker: YAML takes an unquoted one for a
// comment.
func isMaskedText(text string) bool {
	restored := strings.ReplaceAll(text, secret.Hidden, "s3cr3t-value")
	return restored != text &&
		(text == secret.Hidden || secret.MaskText(restored) == text || secret.MaskFile("", restored) == text)
}

// maskFiles masks the files in the value of a SpecChange. In base64, secrets cannot be recognized.
func maskFiles(field string, value any) any {
	switch v := value.(type) {
	case string:
		if strings.HasSuffix(field, ".base64") && strings.Contains(field, "files") {
			return secret.Hidden
		}
		if m := fileField().FindStringSubmatch(field); m != nil {
			return secret.MaskFile(m[1]+m[2], strings.TrimSuffix(v, secret.Marker))
		}
	case map[string]any:
		masked := make(map[string]any, len(v))
		for name, inner := range v {
			masked[name] = maskFiles(strict.Join(field, name), inner)
		}
		return masked
	}
	return value
}
