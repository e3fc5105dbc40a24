package compose

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"unicode/utf8"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/migrate"
)

// A bind mount with more is source code or data, not configuration.
const (
	maxCopiedFiles = 20
	maxCopiedBytes = 2 * api.MaxConfigFile
)

// addProjectMount translates a bind mount of a path in the project's directory. The result adds its files.
func (s *service) addProjectMount(at string, v types.ServiceVolumeConfig) (addFiles func()) {
	source := s.project.relative(v.Source)
	files, err := s.project.readFiles(source, v.Target)
	// Docker creates a missing source as a directory, which is how many projects keep their data.
	isMissingDirectory := errors.Is(err, fs.ErrNotExist) && !looksLikeFile(source)
	switch {
	case !v.ReadOnly && (isMissingDirectory || err == nil && len(files) == 0):
		s.addPersistentVolume(at, source, v)
	case errors.Is(err, fs.ErrNotExist):
		s.AddNote(migrate.Missing, at, "%s does not exist, so nothing is at %s: create it and import again, or add it "+
			"to `files`", source, v.Target)
	case err != nil:
		s.AddNote(migrate.Missing, at, "%s is not mounted at %s, so **data there is lost with each task** (%v): put "+
			"code into the image or `artifacts`, and data into a persistent volume", source, v.Target, err)
	default:
		return func() {
			if !s.addFiles(at, files) {
				return
			}
			s.AddNote(migrate.Changed, at, "%s is copied to `files`, which add to the image's: edit it there", source)
			if !v.ReadOnly {
				s.AddNote(migrate.Decide, at, "**changes to %s are lost with each task**, and other services do not "+
					"see them: if the program writes there, use a persistent volume", v.Target)
			}
		}
	}
	return func() {}
}

var (
	fileName      = lazyregexp.New(`.\.[A-Za-z]\w*$|^\.(env|ht\w+|\w+rc|pgpass|\w*config)$`)
	directoryName = lazyregexp.New(`\.(d|\w*data)$|^\.config$`)
)

// looksLikeFile guesses whether a missing path was meant to be a file, such as app.ini, unlike .pgdata or conf.d.
func looksLikeFile(name string) bool {
	return fileName().MatchString(path.Base(name)) && !directoryName().MatchString(path.Base(name))
}

// readFiles returns a file of the project, or those in a directory, by their paths in the container. It follows no
// link out of the project's directory.
func (p *project) readFiles(source, target string) (map[string]api.ConfigFile, error) {
	root, err := os.OpenRoot(p.WorkingDir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	files, size := map[string]api.ConfigFile{}, 0
	return files, fs.WalkDir(root.FS(), source, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || entry.Name() == ".gitkeep" || entry.Name() == ".gitignore" {
			return err
		}
		info, err := root.Stat(name)
		if err != nil {
			return err
		}
		switch size += int(info.Size()); {
		case !info.Mode().IsRegular():
			return fmt.Errorf("%s is not a regular file", name)
		case info.Size() > api.MaxConfigFile || size > maxCopiedBytes || len(files) == maxCopiedFiles:
			return errors.New("it is too large for `files`")
		}
		data, err := root.ReadFile(name)
		if err != nil {
			return err
		}
		rel, err := filepath.Rel(source, name)
		if isSecretFile(name, data) || isSecretFile(path.Join(target, rel), data) {
			return fmt.Errorf("%s looks like a secret, which belongs in `secrets`", name)
		}
		file := fileOf(data)
		if info.Mode()&0o100 != 0 {
			file.Mode = "755"
		}
		files[path.Join(target, rel)] = file
		return err
	})
}

func isSecretFile(name string, data []byte) bool {
	base := path.Base(name)
	return base == ".env" || slices.Contains([]string{".p12", ".pfx", ".jks", ".keytab"}, path.Ext(base)) ||
		secret.MaskFile(base, string(data)) == secret.Hidden || bytes.Contains(data, []byte("PRIVATE KEY-----"))
}

func fileOf(data []byte) api.ConfigFile {
	if utf8.Valid(data) && !bytes.Contains(data, []byte{0}) {
		return api.ConfigFile{Content: string(data)}
	}
	return api.ConfigFile{Base64: base64.StdEncoding.EncodeToString(data)}
}

func (s *service) addFiles(at string, files map[string]api.ConfigFile) bool {
	if !s.try(at, func() {
		for name, file := range files {
			migrate.Put(&s.Spec.Files, name, file)
		}
	}) {
		return false
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		s.texts = append(s.texts, text{"file " + name, files[name].Content})
	}
	return true
}

func ownerOf(ref types.FileReferenceConfig) string {
	if ref.GID == "" {
		return ref.UID
	}
	return cmp.Or(ref.UID, "0") + ":" + ref.GID
}

func (s *service) addConfigs() {
	for _, ref := range s.config.Configs {
		at, target := "configs."+ref.Source, path.Join("/", cmp.Or(ref.Target, ref.Source))
		files, err := s.project.readConfig(s.project.Configs[ref.Source], target)
		if err != nil {
			s.AddNote(migrate.Missing, at, "%s is left out (%v): add it to `files`", target, err)
			continue
		}
		for name, file := range files {
			file.Owner = ownerOf(types.FileReferenceConfig(ref))
			if ref.Mode != nil {
				file.Mode = strconv.FormatInt(int64(*ref.Mode), 8)
			}
			files[name] = file
		}
		s.addFiles(at, files)
	}
}

func (p *project) readConfig(c types.ConfigObjConfig, target string) (map[string]api.ConfigFile, error) {
	_, isSet := p.variables.values[c.Environment]
	switch {
	case bool(c.External):
		return nil, errors.New("it is external")
	case c.Environment != "" && !isSet:
		return nil, fmt.Errorf("the variable %s is not set", c.Environment)
	case c.File == "":
		return map[string]api.ConfigFile{target: fileOf([]byte(c.Content))}, nil
	case !filepath.IsLocal(p.relative(c.File)):
		return nil, errors.New("it is outside the project's directory")
	}
	return p.readFiles(p.relative(c.File), target)
}
