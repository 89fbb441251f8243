package cli

import (
	"cmp"
	"strings"
)

// A pipeline is the run of a CI system that this process is part of. It is zero outside of one.
type pipeline struct {
	actor string // who started it, if the system says so
	url   string // unique to the run
	job   string // tells the run's jobs and their attempts apart, as far as the system allows
}

// currentPipeline reads the variables of the common CI systems.
func currentPipeline(env func(string) string) pipeline {
	all := func(names ...string) string {
		var values []string
		for _, name := range names {
			values = append(values, env(name))
		}
		return strings.Join(values, "\x00")
	}
	switch {
	case env("GITHUB_RUN_ID") != "": // also Gitea and Forgejo
		return pipeline{
			cmp.Or(env("GITHUB_TRIGGERING_ACTOR"), env("GITHUB_ACTOR")),
			env("GITHUB_SERVER_URL") + "/" + env("GITHUB_REPOSITORY") + "/actions/runs/" + env("GITHUB_RUN_ID"),
			all("GITHUB_RUN_ATTEMPT", "GITHUB_JOB", "RUNNER_NAME"), // a matrix has one GITHUB_JOB
		}
	case env("GITLAB_CI") != "":
		return pipeline{env("GITLAB_USER_LOGIN"), env("CI_PIPELINE_URL"), env("CI_JOB_ID")}
	case env("BUILDKITE") != "":
		return pipeline{env("BUILDKITE_BUILD_CREATOR"), env("BUILDKITE_BUILD_URL"), env("BUILDKITE_JOB_ID")}
	case env("CIRCLECI") != "":
		return pipeline{env("CIRCLE_USERNAME"), env("CIRCLE_BUILD_URL"), env("CIRCLE_NODE_INDEX")}
	case env("BUILD_TAG") != "": // Jenkins, which sets BUILD_URL only if it knows its own address
		return pipeline{
			env("BUILD_USER_ID"), cmp.Or(env("BUILD_URL"), env("BUILD_TAG")),
			all("NODE_NAME", "EXECUTOR_NUMBER", "STAGE_NAME"), // parallel stages can share an executor
		}
	}
	return pipeline{}
}
