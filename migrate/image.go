package migrate

import "strings"

// ScratchDetail is the note on a volume without a source. Its argument is the path.
const ScratchDetail = "%s is writable scratch space: it starts without the image's files, and ends with the task"

// ReportDefaultRegistry asks for the registry of an image that Mesos's own containerizer ran. Agents may have had
// another default than Docker Hub, where the name can belong to anyone. That is not so for official images.
func (j *Job) ReportDefaultRegistry(at, image string) {
	owner, _, hasOwner := strings.Cut(image, "/")
	isRegistry := strings.ContainsAny(owner, ".:") || owner == "localhost"
	if hasOwner && !isRegistry && owner != "library" {
		j.AddNote(Decide, at, "names no registry, so **it comes from Docker Hub**, whatever the agents' "+
			"`--docker_registry` is: write `image: docker.io/%s`, or your own registry in its place", image)
	}
}
