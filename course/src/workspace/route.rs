//! The steps of a [path](crate::workspace::paths) that a workspace contains.

use crate::pages::section::Section;
use crate::workspace::paths::{CoursePath, Demo, FILE, Paths, recorded_path};
use crate::workspace::selection::Selection;
use anyhow::{Context, Result, ensure};
use course_run::lab::{Lab, Part};
use course_run::show;
use course_run::workspace::Workspace;

/// A path, up to one of its stages.
pub struct Route {
    /// The definition of the whole path.
    pub path: CoursePath,
    /// The last stage that has been handed out, counting from 1.
    pub stage: usize,
    /// The assignments of the stages up to that one, in order.
    pub assignments: Vec<Assignment>,
}

/// The parts of one lab that a step assigns.
pub struct Assignment {
    /// The number of the step's stage, counting from 1.
    #[allow(dead_code, reason = "only the instructor commands read it")]
    pub stage: usize,
    /// The number of the step in the whole path, counting from 1.
    pub step: usize,
    /// The step's topic.
    pub topic: String,
    /// The lab and its assigned parts.
    pub selection: Selection,
}

impl Assignment {
    /// Returns the lab with only the assigned parts.
    pub fn lab(&self) -> &Lab {
        &self.selection.lab
    }
}

impl Route {
    /// Looks up the labs of the stages of `path` up to `stage`.
    pub fn new(workspace: &Workspace, path: &CoursePath, stage: usize) -> Result<Self> {
        ensure!(
            (1..=path.stages.len()).contains(&stage),
            "the path `{}` has no stage {stage}; it has {}",
            path.name,
            show::count(path.stages.len(), "stage")
        );

        let mut assignments = Vec::new();
        let mut number = 0;
        for (stage, definition) in (1..=stage).zip(&path.stages) {
            for step in &definition.steps {
                number += 1;
                for parts in &step.parts {
                    let selection = Selection::parse_with_practical(workspace, parts).with_context(|| {
                        format!("{FILE}: `{parts}` in step {number} of the path `{}`", path.name)
                    })?;
                    assignments.push(Assignment {
                        stage,
                        step: number,
                        topic: step.topic.clone(),
                        selection,
                    });
                }
            }
        }
        Ok(Route { path: path.clone(), stage, assignments })
    }

    /// Returns the route of a starter that was generated with `--path`, or `None` for any other workspace.
    pub fn of(workspace: &Workspace) -> Result<Option<Self>> {
        let Some((name, stage)) = recorded_path(workspace)? else { return Ok(None) };
        let paths = Paths::read(workspace)?;
        Ok(Some(Route::new(workspace, paths.find(&name)?, stage)?))
    }

    /// Iterates over the assignments of `lab`, in order.
    pub fn assignments_in(&self, lab: &Lab) -> impl Iterator<Item = &Assignment> {
        self.assignments.iter().filter(|assignment| assignment.lab().folder.name == lab.folder.name)
    }

    /// Returns the demos of the step of `assignment`, except those in the handout of another lab of that step.
    pub fn demos(&self, assignment: &Assignment) -> Vec<&Demo> {
        let mut steps = self.path.stages.iter().flat_map(|stage| &stage.steps);
        let step = steps.nth(assignment.step - 1).expect("an assignment belongs to a step");
        let mut demos: Vec<&Demo> = step.demos.iter().collect();
        for other in &self.assignments {
            if other.step == assignment.step && other.lab().folder != assignment.lab().folder {
                demos.retain(|demo| !demo.page.starts_with(&other.lab().folder.name));
            }
        }
        demos
    }

    /// Returns whether a step assigns this `part` of `lab`.
    pub fn assigns(&self, lab: &Lab, part: &Part) -> bool {
        self.assignments_in(lab).any(|assignment| assignment.lab().part(&part.id).is_ok())
    }

    /// Returns whether the steps assign other parts of `lab`, but not this one.
    ///
    /// Nothing is left out of a lab that no step names, because an instructor may have added it as a whole.
    pub fn leaves_out(&self, lab: &Lab, part: &Part) -> bool {
        self.assignments_in(lab).next().is_some() && !self.assigns(lab, part)
    }

    /// Describes an assignment, as in `step 2 of 3, Paxos (Lab 07: Single-decree Paxos, Parts A-C)`.
    pub fn describe(&self, assignment: &Assignment) -> String {
        let steps: usize = self.path.stages.iter().map(|stage| stage.steps.len()).sum();
        format!(
            "step {} of {steps}, {} ({})",
            assignment.step,
            assignment.topic,
            assignment.selection.title()
        )
    }

    /// Returns the page at which an assignment begins: the lab's README, or the page of the first assigned part if
    /// an earlier assignment has introduced the lab.
    pub fn first_page(&self, assignment: &Assignment) -> String {
        let lab = assignment.lab();
        let mut earlier = self.assignments.iter().take_while(|other| !std::ptr::eq(*other, assignment));
        if earlier.any(|other| other.lab().folder == lab.folder)
            && let Some(section) = Section::of(lab, &lab.sheet.parts[0])
        {
            return section.file;
        }
        lab.file("README.md")
    }

    /// Returns the path's title and, if it has several stages, the current one.
    pub fn heading(&self) -> String {
        match self.path.stages.len() {
            1 => self.path.title.clone(),
            stages => format!("{}, stage {} of {stages}", self.path.title, self.stage),
        }
    }
}
