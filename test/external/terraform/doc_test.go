// Package terraform follows docs/guide/terraform.md with the real Terraform and OpenTofu, and a
// real provider. `.ci/deps terraform` installs them. The tag root adds the tests under systemd.
//
//	go test -tags external,root -parallel 4 ./test/external/terraform
package terraform
