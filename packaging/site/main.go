// Command site writes the manual to a directory, for any web server. It runs in the repository's root.
package main

import (
	"log"
	"os"
	"path/filepath"

	"github.com/perigee-sched/perigee/docs"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
	"github.com/perigee-sched/perigee/ui/manual"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: site DIRECTORY")
	}
	if err := export(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func export(dir string) error {
	openAPI, err := httpapi.OpenAPI()
	if err != nil {
		return err
	}
	site, err := manual.Build(docs.Files, os.DirFS("."), openAPI)
	if err != nil {
		return err
	}
	for name, content := range site {
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(file, content, 0o644); err != nil {
			return err
		}
	}
	return nil
}
