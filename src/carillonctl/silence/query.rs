//! `silence query`: lists silences. `silence update` prints them in the same way.

use std::io::Write;

use chrono::TimeDelta;

use crate::{
    alert::matcher::{MatchOp, ParseMode, parse_matcher},
    base::clock::{Time, delta},
    carillonctl::{
        args::{Output, SilenceQueryArgs},
        context::Context,
        error::CtlError,
        model::{Item, Silence, SilenceMatcher},
        output, parse,
        table::Table,
        terminal,
    },
};

pub async fn run(args: &SilenceQueryArgs, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    let filter = parse::with_alertname(context.mode, &args.matchers);
    parse::warn_of_ambiguity(context.mode, &filter);
    let silences = context.server().await?.silences(&filter).await?;

    let now = context.clock.now();
    let wanted: Vec<_> = silences.into_iter().filter(|silence| is_wanted(&silence.value, args, now)).collect();
    let found_none = wanted.is_empty();
    if args.quiet {
        print_ids(&wanted, out)?;
    } else {
        print(wanted, context, out)?;
    }

    if context.globals.shows_hints && found_none {
        out.flush()?;
        match pattern_hint(context.mode, &filter) {
            Some(hint) => terminal::hint(&hint),
            None => context.hint_at_command(&args.matchers),
        }
    }
    Ok(())
}

/// Explains why a `filter` with a pattern or a negation may find nothing: the server does not apply it to values.
fn pattern_hint(mode: ParseMode, filter: &[String]) -> Option<String> {
    let mut matchers = filter.iter().filter_map(|text| parse_matcher(mode, text).ok());
    let pattern = matchers.find(|matcher| matcher.op() != MatchOp::Equal)?;
    Some(format!(
        "{pattern} finds only silences that have this very matcher, and not those whose values it matches. \
         To search by a pattern, use `silence query | grep`."
    ))
}

fn is_wanted(silence: &Silence, args: &SilenceQueryArgs, now: Time) -> bool {
    let ends: Time = silence.ends_at.0.into();
    let has_ended = ends < now;
    let within = args.within.filter(|within| !within.is_zero()).map(delta);
    let is_near = |within: TimeDelta| if args.expired { now - ends <= within } else { ends - now <= within };

    let time_fits = has_ended == args.expired && within.is_none_or(is_near);
    let author_fits = args.created_by.is_empty() || silence.created_by == args.created_by;
    let id_fits = args.id.is_empty() || silence.id == args.id;
    time_fits && author_fits && id_fits
}

pub fn print_ids(silences: &[Item<Silence>], out: &mut dyn Write) -> Result<(), CtlError> {
    for silence in silences {
        writeln!(out, "{}", silence.value.id)?;
    }
    Ok(())
}

/// Prints silences in the format of `--output`.
pub fn print(mut silences: Vec<Item<Silence>>, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    if context.globals.output == Output::Json {
        return output::json_list(&silences, out);
    }

    silences.sort_by_key(|silence| silence.value.ends_at.0);

    let layout = &context.globals.date_format;
    let table = if context.globals.output == Output::Simple {
        simple_table(&silences, layout)
    } else {
        extended_table(&silences, layout)
    };
    Ok(write!(out, "{}", table.text())?)
}

fn simple_table(silences: &[Item<Silence>], layout: &str) -> Table {
    let mut table = Table::default();
    table.row(["ID", "Matchers", "Ends At", "Created By", "Comment"]);

    for silence in silences.iter().map(|silence| &silence.value) {
        let Silence { id, created_by, comment, .. } = silence;
        table.row([&**id, &matchers(silence).join(" "), &silence.ends_at.format(layout), created_by, comment]);
    }
    table
}

fn extended_table(silences: &[Item<Silence>], layout: &str) -> Table {
    let mut table = Table::default();
    let has_users = silences.iter().any(|silence| silence.value.updated_by.is_some());
    let names = ["ID", "Matchers", "Starts At", "Ends At", "Updated At", "Created By", "Comment"];
    table.row(names.into_iter().chain(has_users.then_some("Last Change")));

    for silence in silences.iter().map(|silence| &silence.value) {
        let Silence { id, created_by, comment, .. } = silence;
        let matchers = format!("{{{}}}", matchers(silence).join(","));
        let starts = silence.starts_at.format(layout);
        let ends = silence.ends_at.format(layout);
        let updated = silence.updated_at.format(layout);
        let change = silence.update.as_ref().zip(silence.updated_by.as_ref());
        let change = change.map(|(act, user)| format!("{act} by {user}")).unwrap_or_default();

        let cells = [&**id, &matchers, &starts, &ends, &updated, created_by, comment];
        table.row(cells.into_iter().chain(has_users.then_some(&*change)));
    }
    table
}

fn matchers(silence: &Silence) -> Vec<String> {
    silence.matchers.iter().map(SilenceMatcher::text).collect()
}
