//! The command-line tool: amtool's commands, and some additional ones.
//!
//! `commands` and `args` declare the commands and flags. `command_line` parses the arguments into a [`Cli`], with the
//! default values from `settings`, and [`run`] calls the command's module with a `context`. Commands send requests
//! through `server`, which returns the types of `model`, and print through `table` and `output`. `nodes` chooses among
//! several addresses. Every failure becomes a [`CtlError`].
//! `help` has the pages of `--help`, and the suggestions after a mistake.
//!
//! A running server is reached over its HTTP API only. The commands in `configuration` load files with the server's own
//! code. The commands in `rehearsing` run the server's pipeline in virtual time without sending anything, which is
//! called a rehearsal. The commands in `past` show past alerts and notifications.

mod alert;
mod arg_scanner;
mod args;
mod cluster;
mod command_line;
mod commands;
mod complete;
mod configuration;
mod context;
mod doctor;
mod drill;
mod error;
mod help;
mod model;
mod nodes;
mod output;
mod parse;
mod past;
mod receiver;
mod rehearsing;
mod server;
mod settings;
mod silence;
mod table;
mod terminal;
#[cfg(test)]
mod testing;

use std::{
    io::{self, IsTerminal as _, Write},
    process::ExitCode,
};

pub use command_line::{Action, read as read_command_line};
pub use commands::Cli;
pub use error::CtlError;

use self::{
    args::{AlertCommand, ClusterCommand, ConfigCommand, ReceiverCommand, Shell, TemplateCommand},
    command_line::version_text,
    commands::Command,
    configuration::{check_config, config_show, join, migrate, routes, template},
    context::Context,
    past::{replay, report, timeline, why},
    rehearsing::{diff, preview, test},
};

/// Runs the program and returns its exit status. `arguments` excludes the program's name. Error messages begin with
/// `name`.
pub fn main(name: &str, arguments: impl IntoIterator<Item = String>) -> ExitCode {
    let mut out = terminal::Screen::over(io::BufWriter::new(io::stdout().lock()));

    let arguments: Vec<String> = arguments.into_iter().collect();
    let mut command_hint = None;
    let result = match read_command_line(arguments.clone(), || settings::load(settings::paths(std::env::var_os))) {
        Ok(Action::Print(text)) => out.write_all(text.as_bytes()).map_err(CtlError::from),
        Ok(Action::Run(mut cli)) => {
            command_hint.clone_from(&cli.globals.command_hint);
            // Under the name `amtool` the output never adapts to the terminal, since scripts may have one too, as under
            // `kubectl exec -t`.
            if name != "amtool" {
                cli.globals.columns = terminal::columns();
                cli.globals.shows_hints = io::stderr().is_terminal();
            }
            run(*cli, &mut out)
        }
        Err(error) => Err(error.into()),
    };

    // Print what was found before a failure, too.
    let result = match (result, out.flush()) {
        (Ok(()), Err(error)) => Err(error.into()),
        (result, _) => result,
    };

    let error_code = || {
        if command_line::topic(&arguments) == "cluster drill" { drill::NO_VERDICT.into() } else { ExitCode::FAILURE }
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(CtlError::AlreadyPrinted) => ExitCode::FAILURE,
        // A broken pipe needs no message: the reader has stopped reading.
        Err(CtlError::Output(error)) if error.kind() == io::ErrorKind::BrokenPipe => error_code(),
        Err(error) => {
            terminal::print_to_stderr(&format!("{name}: error: {error}\n"));
            for hint in command_hint.into_iter().chain(error.hint()) {
                terminal::hint(&hint);
            }
            error_code()
        }
    }
}

/// Runs the parsed command. Results go to `out`, warnings to standard error.
///
/// # Errors
/// The command failed.
pub fn run(cli: Cli, out: &mut dyn Write) -> Result<(), CtlError> {
    let context = Context::new(cli.globals)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(perform(cli.command, &context, out))
}

async fn perform(command: Command, context: &Context, out: &mut dyn Write) -> Result<(), CtlError> {
    match command {
        Command::Alert(AlertCommand::Query(args)) => alert::query(&args, context, out).await,
        Command::Alert(AlertCommand::Add(args)) => alert::add(&args, context).await,
        Command::Silence(command) => silence::run(command, context, out).await,
        Command::CheckConfig(args) => check_config::run(&args, context, out).await,
        Command::Cluster(ClusterCommand::Show) => cluster::show(context, out).await,
        Command::Cluster(ClusterCommand::Doctor(args)) => doctor::run(&args, context, out).await,
        Command::Cluster(ClusterCommand::Drill(args)) => drill::run(&args, context, out).await,
        Command::Config(ConfigCommand::Show) => config_show::run(context, out).await,
        Command::Config(ConfigCommand::Routes(args)) => routes::run(&args, context, out).await,
        Command::Config(ConfigCommand::Join(args)) => join::run(&args, context, out),
        Command::Template(TemplateCommand::Render(args)) => template::run(&args, &context.clock, out),
        Command::Receiver(ReceiverCommand::Test(args)) => receiver::test(&args, context, out).await,
        Command::Diff(args) => diff::run(&args, context, out).await,
        Command::Test(args) => test::run(&args, context, out).await,
        Command::Preview(args) => preview::run(&args, context, out).await,
        Command::Why(args) => why::run(&args, context, out).await,
        Command::Timeline(args) => timeline::run(&args, context, out).await,
        Command::Report(args) => report::run(&args, context, out).await,
        Command::Replay(args) => replay::run(&args, context, out).await,
        Command::Migrate(args) => migrate::run(&args, context, out).await,
        Command::Completion(args) => {
            let script = match args.shell {
                Shell::Bash => complete::BASH,
                Shell::Zsh => complete::ZSH,
                Shell::Fish => complete::FISH,
            };
            Ok(out.write_all(script.as_bytes())?)
        }
        Command::Version => Ok(out.write_all(version_text().as_bytes())?),
    }
}

/// Returns the program's name for messages: `amtool` if the path `program` has that file name, else `carillonctl`.
#[must_use]
pub fn name_called(program: Option<&str>) -> &'static str {
    let file = program.and_then(|program| program.rsplit('/').next());
    if file == Some("amtool") { "amtool" } else { "carillonctl" }
}
