//! Combines a study's flags with the `[measure]` table of its experiment file, and checks the result.

use anyhow::{Result, bail};
use course_run::evidence::is_within;
use course_run::run::Args;
use course_run::shape;
use course_run::sweep::{self, Sweep, TOPOLOGY, WORLD};
use simnet::delay::Micros;
use simnet::lab::experiment::Claims;
use simnet::lab::measure::{Measure, Unit};

/// Checks that `measure.expected` holds values, and that it is clear which measure they belong to.
pub(super) fn check_expected(measure: &Measure) -> Result<()> {
    if !measure.expected.is_empty() && (measure.only.is_empty() || measure.predicted.is_some()) {
        bail!(
            "measure.expected needs measure.only, whose first entry it describes, and excludes measure.predicted"
        );
    }
    for (key, value) in &measure.expected {
        if Unit::read(value).is_none() {
            bail!(
                "measure.expected.{key} must be a number or a duration, such as \"2.5\" or \"35ms\", got `{value}`"
            );
        }
    }
    Ok(())
}

/// Returns the sweeps of `--sweep`, of the experiment file, of `--topo` and of `--compare`, in that order.
pub(super) fn requested_sweeps(args: &Args, claims: &Claims) -> Result<Vec<Sweep>> {
    let mut sweeps = args.study.sweep.clone();
    for sweep in &claims.measure.sweep {
        let sweep: Sweep = sweep.parse().map_err(|error| anyhow::anyhow!("measure.sweep: {error}"))?;
        // The command line overrides the experiment file.
        let is_overridden = match &*sweep.key {
            WORLD => args.on.is_some() || args.compare.is_some(),
            sweep::TRANSPORT => args.transport.is_some(),
            key if args.link.as_ref().is_some_and(|link| link.sets(key)) => true,
            key => !args.topo.is_empty() && changes_shape(key),
        };
        if !is_overridden && args.study.sweep.iter().all(|given| given.key != sweep.key) {
            sweeps.push(sweep);
        }
    }
    for sweep in &args.study.sweep {
        let setting = sweep.key.strip_prefix("topology.").unwrap_or_default();
        let conflicting =
            args.topo.iter().find(|shape| sweep.key == TOPOLOGY || shape.keys.contains_key(setting));
        if let Some(shape) = conflicting {
            bail!(
                "--sweep {} would replace --topo {shape}; next: give one --topo for each shape",
                sweep.written
            );
        }
    }
    if let Some(link) = &args.link
        && let Some(sweep) = sweeps.iter().find(|sweep| sweep.key == TOPOLOGY || link.sets(&sweep.key))
    {
        bail!(
            "the sweep of {} would replace --link {link}; next: set each key in only one of them",
            sweep.written
        );
    }
    if !args.topo.is_empty() {
        sweeps.push(Sweep::of_shapes(&args.topo)?);
    }
    if let Some(worlds) = &args.compare {
        sweeps.push(Sweep { key: WORLD.to_owned(), written: WORLD.to_owned(), values: worlds.to_vec() });
    }

    for (index, sweep) in sweeps.iter().enumerate() {
        if sweeps[..index].iter().any(|earlier| earlier.key == sweep.key) {
            bail!("{} is swept more than once; next: list all of its values in one sweep", sweep.written);
        }
    }
    Ok(sweeps)
}

/// Returns whether one of `sweeps` sets `key`, or a table that contains it.
pub(super) fn is_swept(sweeps: &[Sweep], key: &str) -> bool {
    sweeps.iter().any(|sweep| is_within(key, &sweep.key))
}

/// Returns whether a sweep of the canonical `key` sets something that `--topo` replaces.
pub(super) fn changes_shape(key: &str) -> bool {
    let mut parts = key.split('.');
    parts.next() == Some(TOPOLOGY) && parts.next().is_none_or(shape::is_shape_key)
}

/// Returns the experiment's `[measure]` table, with the flags applied.
pub(super) fn measure_with_flags(args: &Args, claims: &Claims) -> Measure {
    let flags = &args.study;
    let mut measure = claims.measure.clone();
    if let Some(warmup_us) = flags.warmup {
        measure.warmup = Micros(warmup_us);
    }
    measure.quantiles = flags.cdf.is_some();
    measure.x_label = flags.x_label.clone().or(measure.x_label);
    measure.y_label = flags.y_label.clone().or(measure.y_label);
    measure.x_scale = flags.x_scale.unwrap_or(measure.x_scale);
    measure.y_scale = flags.y_scale.unwrap_or(measure.y_scale);
    measure
}
